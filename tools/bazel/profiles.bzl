"""Chooses the optimisation and the precompiled header of a target."""

# Without optimisation, a unit compiles in about half the time.
_UNOPTIMISED = ["-O0", "-U_FORTIFY_SOURCE"]

# Sources are named relative to the clone, because each sandbox has another path.
_DEBUG = ["-g", "-fdebug-compilation-dir=."]

# What the layering check passes for each source. A precompiled header serves only sources that have the same flags.
LAYERING_FLAGS = ["-fmodules-strict-decluse", "-Xclang", "-fno-cxx-modules"]

# The flags of each profile, in addition to those of .bazelrc.
PROFILES = {
    "optimised": [],
    "tests": _UNOPTIMISED,
    "unoptimised": _UNOPTIMISED,
}

def _in(*folders):
    return any([(native.package_name() + "/").startswith(folder + "/") for folder in folders])

def _profiles(hot):
    """Returns the profile of this package's targets in each kind of build."""

    # Neither the simulator nor the path of a record spends its time here.
    if not hot or native.package_name() == "client" or _in("client/quorumctl", "service/server", "service/frontend/admin"):
        return {"default": "unoptimised", "release": "optimised"}
    if _in("tests/bench"):
        return {"default": "tests", "release": "optimised"}
    if _in("tests/fuzz"):
        return {"default": "tests", "asan": "optimised"}

    # The simulator and the explorer need speed. Under a sanitizer they run too briefly to repay the optimiser.
    if _in("tests/sim", "tests/explorer"):
        return {"default": "optimised", "asan": "tests"}
    return {"default": "tests" if _in("tests") else "optimised"}

def edited_conditions():
    """Returns the conditions under which `--define=edit=FOLDER` names this package.

    The folder stands for the packages in and below it, and for those of its tests.
    """
    parts = native.package_name().split("/")
    folders = ["/".join(parts[:end]) for end in range(1, len(parts) + 1)]
    folders += [folder[len("tests/"):] for folder in folders if folder.startswith("tests/")]
    names = ["edited_" + folder.replace("/", "_") for folder in folders]
    for name, folder in zip(names, folders):
        if not native.existing_rule(name):
            native.config_setting(name = name, define_values = {"edit": folder})
    return [":" + name for name in names]

def profile(precompiled = True, instrumented = True, hot = True):
    """Returns the `copts` and `deps` that a target of this repository needs.

    Args:
      precompiled: whether it uses the precompiled header.
      instrumented: whether sanitizers instrument it. If not, it cannot use their precompiled header.
      hot: if false, only a release optimises it, whatever its package.

    Returns:
      A struct with `copts` and `deps`.
    """
    profiles = _profiles(hot)
    copts = {}
    deps = {}
    for build in ["default", "release", "asan", "tsan", "alone"]:
        name = profiles.get(build, profiles["default"])
        header = "//tools/bazel/precompiled:" + name
        used = precompiled and build != "alone" and (instrumented or build in ["default", "release"])
        condition = "//conditions:default" if build == "default" else "//tools/bazel:" + build
        copts[condition] = PROFILES[name] + (["-include-pch", "$(execpath %s)" % header] if used else [])
        deps[condition] = [header] if used else []

    # Generated sources are never edited.
    for condition in edited_conditions() if instrumented else []:
        name = "tests" if _in("tests") else "unoptimised"
        header = "//tools/bazel/precompiled:" + name
        copts[condition] = PROFILES[name] + _DEBUG + (["-include-pch", "$(execpath %s)" % header] if precompiled else [])
        deps[condition] = [header] if precompiled else []
    return struct(copts = select(copts), deps = select(deps))
