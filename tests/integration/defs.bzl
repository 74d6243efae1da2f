"""Labels, tags and the macro that the folders of tests/integration share."""

QUORUMD = "//service/server:quorumd"
QUORUMCTL = "//client/quorumctl"

# Bazel gives such a test its own network and process namespaces. So all ports are free, and no process outlives the test.
SANDBOXED = ["block-network", "integration"]

# The tests of this list get the tag "gate", so .ci/run runs them. They guard acknowledged data and access where the simulator
# cannot. All others run in ./dev qualify. Each name costs every change about half a minute of CPU.
_GATE = [
    "backups/backup_test",
    "backups/rewrite_test",
    "clients/quorumctl_undo_test",
    "cluster/deleted_wal_test",
    "cluster/refused_disk_test",
    "cluster/soundness_test",
    "cluster/two_foundings_test",
    "keys/get_test",
    "keys/key_service_test",
    "lead/restored_lead_test",
    "log/lost_records_test",
    "log/same_keys_test",
    "security/access_test",
    "security/batch_rights_test",
    "security/gate_test",
    "security/neighbours_test",
    "security/open_port_test",
    "security/prefix_rights_test",
    "security/rights_test",
    "security/security_policy_test",
    "security/stub_rights_test",
    "security/tls_cluster_test",
]

# Such a test reads the whole clone, so ./dev lint runs it, outside of the sandbox.
LINT = ["external", "lint", "local", "no-cache"]

def python_tests(names, programs = [QUORUMD, QUORUMCTL], tags = SANDBOXED, data = []):
    """Makes a test of each script NAME.py in this folder.

    Args:
      names: of the scripts, without `.py`.
      programs: labels. The scripts get their paths as arguments, in this order.
      tags: as in sh_test.
      data: further files that the scripts read.
    """
    folder = native.package_name().split("/")[-1]
    for name in names:
        native.sh_test(
            name = name,
            size = "large",
            timeout = "eternal",
            srcs = ["//tests/integration:run.sh"],
            args = ["%s/%s.py" % (folder, name)] + ["$(location %s)" % program for program in programs],
            data = programs + data + [name + ".py"] + native.glob(["*.py"], exclude = ["*_test.py"], allow_empty = True) + [
                "//:manual",
                "//client:service_config.json",
                "//client/examples/python",
                "//tests/integration/harness:python",
            ],
            tags = tags + (["gate"] if "%s/%s" % (folder, name) in _GATE else []),
        )
