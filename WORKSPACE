# The compiler and the libraries come from the locked toolchain (third_party/toolchain), which `./dev bazel` puts into PATH.
# So Bazel downloads nothing. docs/internals/dependencies.md has the reason for each library.
workspace(name = "quorum")

load("//third_party:workspace.bzl", "offline_bazel_rules", "quorum_dependencies")

quorum_dependencies()

offline_bazel_rules()
