"""The tests of one recorded release. The BUILD file in its folder calls the macro."""

# The gate checks the interface of this release, and ./dev qualify upgrades from it.
NEWEST = "5f5cf77"

_PROGRAMS = [
    "//service/server:quorumd",
    "//client/quorumctl",
]

def _python_test(name, programs, tags = []):
    native.sh_test(
        name = name,
        size = "large",
        timeout = "eternal",
        srcs = ["//tests/releases:run.sh"],
        args = [name + ".py", native.package_name().split("/")[-1]] +
               ["$(location %s)" % program for program in programs],
        data = programs + native.glob(["*"], exclude = ["BUILD.bazel"]) + ["//tests/releases:scripts"],
        tags = ["block-network", "integration"] + tags,
    )

def _cpp_example(path):
    name = path.split("/")[-1][:-len(".cc")]
    native.genrule(
        name = name + "_source",
        testonly = True,
        srcs = ["source.tar.gz"],
        outs = [name + ".cc"],
        cmd = "tar -xzOf $< client/examples/%s >$@" % path,
    )

    # These are programs of users, so they do not get the warnings of this repository.
    native.cc_binary(
        name = name,
        testonly = True,
        srcs = [name + ".cc"],
        deps = [
            "//client",
            "//proto/quorum/v1:key",
            "//service/base:basics",
            "@system//:absl_strings",
            "@system//:grpc++",
        ],
    )
    return ":" + name

def release_tests(cpp_examples):
    """Checks today's programs against the release in this folder.

    Args:
      cpp_examples: the C++ sources in source.tar.gz that no earlier release has, with their paths below client/examples.
    """
    newest = native.package_name().endswith("/" + NEWEST)
    loopback = ["//tests/releases:own_loopback.so"]
    clock = ["//tests/releases:clock_back.so"]
    _python_test("data_test", _PROGRAMS + loopback + clock, tags = ["default"])
    _python_test("interface_test", _PROGRAMS + loopback, tags = ["gate"] if newest else [])
    _python_test("examples_test", _PROGRAMS[:1] + [_cpp_example(path) for path in cpp_examples])
