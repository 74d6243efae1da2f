# All repositories are directories on this machine: Debian's packages, and three small folders in
# third_party. So a build downloads nothing. docs/internals/dependencies.md has the reason for each library.
workspace(name = "quorum")

load("//third_party:workspace.bzl", "debian_bazel_rules", "quorum_dependencies")

quorum_dependencies()

debian_bazel_rules()
