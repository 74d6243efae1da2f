"""Joins the sources of a target into a few units, so that the compiler reads the same headers less often.

Reading and instantiating headers takes three quarters of the time of one source. `--config=alone` compiles each source
alone instead, which finds a missing include and gives editors one command for each file. `--define=edit=FOLDER` does that
for one folder, so that an edit compiles only its own file.
"""

load(":profiles.bzl", "edited_conditions")

# Larger units save little more, and each edit then takes longer to compile.
_SOURCES_PER_UNIT_MAX = 60

def _unit(name, sources, testonly):
    # The unit is a copy and not a list of includes, because clang 14 checks the layering of a main file only.
    # Test cases stand in anonymous namespaces, which get the name of their file here, so that their helpers cannot clash.
    # tests/tidy/local_names.py keeps the local names of all other sources apart.
    native.genrule(
        name = name,
        testonly = testonly,
        srcs = sources,
        outs = [name + ".cc"],
        cmd = """for source in $(SRCS); do
  echo "#line 1 \\"$$source\\""
  case "$$source" in
    *_test.cc) sed "s/^namespace {$$/namespace $$(basename "$$source" .cc) {/" "$$source" ;;
    *) cat "$$source" ;;
  esac
done >$@""",
        message = "Joining sources",
        visibility = ["//visibility:private"],
    )
    return name + ".cc"

def joined(name, srcs, testonly = False):
    """Returns the `srcs` of a C++ rule, with the sources joined into units.

    Args:
      name: of the target. The names of the units begin with it.
      srcs: sources and private headers.
      testonly: as the target.

    Returns:
      The value for the attribute `srcs`.
    """
    sources = [path for path in srcs if path.endswith(".cc")]
    if len(sources) < 2:
        return srcs
    count = (len(sources) + _SOURCES_PER_UNIT_MAX - 1) // _SOURCES_PER_UNIT_MAX
    units = [
        _unit(
            "%s_unit_%d" % (name, index),
            sources[len(sources) * index // count:len(sources) * (index + 1) // count],
            testonly,
        )
        for index in range(count)
    ]
    choices = {condition: srcs for condition in [str(Label("//tools/bazel:alone"))] + edited_conditions()}
    choices["//conditions:default"] = units + [path for path in srcs if path not in sources]
    return select(choices)
