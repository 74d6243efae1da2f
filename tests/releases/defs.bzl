"""The tests of one recorded release. The BUILD file in its folder calls the macro."""

# The programs of this release must keep working, and ./dev qualify upgrades from it.
NEWEST = "eef48af"

# Its C++ sources below client/examples. examples_test.py fails if one is missing.
_CPP_EXAMPLES = [
    "bazel/append.cc",
    "cpp/admin.cc",
    "cpp/consume.cc",
    "cpp/consumer.cc",
    "cpp/controller.cc",
    "cpp/keys.cc",
    "cpp/lock.cc",
    "cpp/member.cc",
    "cpp/producer.cc",
    "cpp/scheduler.cc",
]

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
            "//base:basics",
            "//service/base:basics",
            "@system//:absl_strings",
            "@system//:grpc++",
        ],
    )
    return ":" + name

def release_tests():
    """Checks today's programs against the release in this folder."""
    loopback = ["//tests/releases:own_loopback.so"]
    faults = ["//tests/releases:clock_back.so", "//tests/releases:die_at_write.so"]
    _python_test("data_test", _PROGRAMS + loopback + faults, tags = ["default"])
    if native.package_name().endswith("/" + NEWEST):
        _python_test("interface_test", _PROGRAMS + loopback, tags = ["gate"])
        _python_test("examples_test", _PROGRAMS[:1] + [_cpp_example(path) for path in _CPP_EXAMPLES])
