"""The tests of one recorded release. The BUILD file in its folder calls the macro."""

# The programs of this release must keep working, and ./dev qualify upgrades from it.
NEWEST = "01f7577"

# Its C++ sources below client/examples, each with exactly the deps that its own BUILD file named.
# examples_test.py fails if one is missing.
_CPP_EXAMPLES = {
    "bazel/append.cc": ["//client:bootstrap", "//client:producer", "//client:quorum_client"],
    "cpp/admin.cc": ["//client"],
    "cpp/consume.cc": ["//client"],
    "cpp/consumer.cc": ["//client", "//service/base:basics"],
    "cpp/controller.cc": ["//client"],
    "cpp/keys.cc": ["//client"],
    "cpp/lock.cc": ["//client"],
    "cpp/member.cc": ["//client"],
    "cpp/producer.cc": ["//client", "//service/base:basics"],
    "cpp/scheduler.cc": ["//client"],
}

_PROGRAMS = [
    "//service/server:quorumd",
    "//client/quorumctl",
]

def _python_test(name, programs, tags = [], names_release = True):
    native.sh_test(
        name = name,
        size = "large",
        timeout = "eternal",
        srcs = ["//tests/releases:run.sh"],
        args = [name + ".py"] + ([native.package_name().split("/")[-1]] if names_release else []) +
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
        features = ["layering_check"],
        deps = _CPP_EXAMPLES[path],
    )
    return ":" + name

def release_tests():
    """Checks today's programs against the release in this folder."""
    loopback = ["//tests/releases:own_loopback.so"]
    faults = ["//tests/releases:clock_back.so", "//tests/releases:die_at_write.so"]
    _python_test("data_test", _PROGRAMS + loopback + faults, tags = ["default"])
    if native.package_name().endswith("/" + NEWEST):
        _python_test("interface_test", _PROGRAMS + loopback, tags = ["gate"])
        _python_test("stub_calls_test", _PROGRAMS, names_release = False)
        _python_test("examples_test", _PROGRAMS[:1] + [_cpp_example(path) for path in _CPP_EXAMPLES])
