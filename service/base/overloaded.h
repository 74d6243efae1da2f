// The documented name of base/overloaded.h, which programs of users include.
#pragma once

#include "base/overloaded.h"  // IWYU pragma: export
