"""Precompiles a header with the flags that Bazel gives every C++ source. Bazel has no such rule."""

load("@bazel_tools//tools/build_defs/cc:action_names.bzl", "CPP_COMPILE_ACTION_NAME")
load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("//tools/bazel:profiles.bzl", "LAYERING_FLAGS")

def _precompiled_header_impl(ctx):
    toolchain = find_cpp_toolchain(ctx)
    features = cc_common.configure_features(ctx = ctx, cc_toolchain = toolchain, requested_features = ctx.features)
    variables = cc_common.create_compile_variables(
        feature_configuration = features,
        cc_toolchain = toolchain,
        user_compile_flags = ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts + ctx.attr.copts,
        preprocessor_defines = depset(transitive = [dep[CcInfo].compilation_context.defines for dep in ctx.attr.deps]),
        use_pic = True,
    )
    command = dict(feature_configuration = features, action_name = CPP_COMPILE_ACTION_NAME)
    output = ctx.actions.declare_file(ctx.label.name + ".pch")

    # The result records the absolute path of each file that it has read, and the header's own path differs in each sandbox.
    # Standard input has no path. Without timestamps, the result stays valid if the toolchain is installed again.
    ctx.actions.run_shell(
        command = 'header="$1" && shift && exec "$@" <"$header"',
        arguments = [ctx.file.header.path, cc_common.get_tool_for_action(**command)] +
                    cc_common.get_memory_inefficient_command_line(variables = variables, **command) +
                    ["-fpch-instantiate-templates", "-Xclang", "-fno-pch-timestamp"] +
                    LAYERING_FLAGS +
                    ["-x", "c++-header", "-c", "-", "-o", output.path],
        env = cc_common.get_environment_variables(variables = variables, **command),
        inputs = depset([ctx.file.header], transitive = [toolchain.all_files]),
        outputs = [output],
        mnemonic = "CppPrecompile",
        use_default_shell_env = True,
        progress_message = "Precompiling %{label}",
    )
    return [
        DefaultInfo(files = depset([output])),
        CcInfo(compilation_context = cc_common.create_compilation_context(headers = depset([output]))),
    ]

precompiled_header = rule(
    implementation = _precompiled_header_impl,
    attrs = {
        "header": attr.label(allow_single_file = [".h"], mandatory = True),
        "copts": attr.string_list(),
        "deps": attr.label_list(providers = [CcInfo], doc = "Libraries whose defines the header needs. They are not linked."),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)
