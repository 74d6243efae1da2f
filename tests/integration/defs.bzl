"""Labels, tags and the macro that the folders of tests/integration share."""

QUORUMD = "//service/server:quorumd"
QUORUMCTL = "//client/quorumctl"

# Bazel gives such a test its own network and process namespaces. So all ports are free, and no process outlives the test.
SANDBOXED = ["block-network", "integration"]

def python_tests(names, programs = [QUORUMD, QUORUMCTL], tags = SANDBOXED):
    """Makes a test of each script NAME.py in this folder.

    Args:
      names: of the scripts, without `.py`.
      programs: labels. The scripts get their paths as arguments, in this order.
      tags: as in sh_test.
    """
    folder = native.package_name().split("/")[-1]
    for name in names:
        native.sh_test(
            name = name,
            size = "large",
            srcs = ["//tests/integration:run.sh"],
            args = ["%s/%s.py" % (folder, name)] + ["$(location %s)" % program for program in programs],
            data = programs + [name + ".py"] + native.glob(["*.py"], exclude = ["*_test.py"], allow_empty = True) + [
                "//:manual",
                "//client:service_config.json",
                "//client/examples/python",
                "//tests/integration/harness:python",
            ],
            tags = tags,
        )
