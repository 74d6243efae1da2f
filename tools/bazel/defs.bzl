"""The macros of this repository. Every C++ and protobuf target uses them.

    load("//tools/bazel:defs.bzl", "quorum_cc_library", "quorum_cc_test")

They switch on the warnings, treat them as errors, and check the layering: a source may include only headers of targets
that its own target names in `deps`. They also join the sources of a target into units (units.bzl), and choose its
optimisation and its precompiled header (profiles.bzl).
"""

load("@system//:linkopts.bzl", "PROGRAMS")
load(":profiles.bzl", "LAYERING_FLAGS", "profile")
load(":units.bzl", "joined")

# This is "" in the workspace of this repository, and "external/quorum" in the workspace of a user.
_REPOSITORY = Label("//tools/bazel:defs.bzl").workspace_root

# Users do not get warnings about Quorum's code, and their compiler may not know these flags.
_WARNINGS = ["-w"] if _REPOSITORY else [
    "-Wall",
    "-Wextra",
    "-Wshadow",
    "-Wconversion",
    "-Wnon-virtual-dtor",
    "-Wthread-safety",
    "-Wno-missing-designated-field-initializers",
    "-Werror",
]

# The folder of generated headers, below the output folder of each package.
_GENERATED = "generated"

def _profile(**kwargs):
    # Users compile with their own compiler and flags.
    return struct(copts = [], deps = []) if _REPOSITORY else profile(**kwargs)

def quorum_cc_library(name, srcs = [], copts = [], features = [], deps = [], **kwargs):
    """A C++ library."""
    chosen = _profile(precompiled = bool(srcs))
    native.cc_library(
        name = name,
        srcs = joined(name, srcs, kwargs.get("testonly", False)),
        copts = _WARNINGS + copts + chosen.copts,
        features = ["layering_check"] + features,
        deps = deps + chosen.deps,
        **kwargs
    )

def quorum_cc_binary(name, copts = [], features = [], deps = [], precompiled = False, **kwargs):
    """A C++ program, or a library that tests preload. With `precompiled`, it must link gRPC and glog."""
    chosen = _profile(precompiled = precompiled)
    native.cc_binary(
        name = name,
        copts = _WARNINGS + copts + chosen.copts,
        deps = deps + chosen.deps,
        features = ["layering_check"] + features,
        **kwargs
    )

def quorum_cc_test(name, srcs, deps = [], copts = [], features = [], size = "small", **kwargs):
    """A GoogleTest program. It is linked with the main function of the tests, GoogleMock and glog."""
    chosen = _profile()
    native.cc_test(
        name = name,
        size = size,
        srcs = joined(name, srcs, testonly = True),
        copts = _WARNINGS + copts + chosen.copts,
        features = ["layering_check"] + features,
        deps = deps + [
            "//tests/main",
            "@system//:glog",
            "@system//:gmock",
        ] + chosen.deps,
        **kwargs
    )

def quorum_proto_library(name, srcs, deps = [], grpc = False, separate_stubs = False, root = "proto", visibility = None):
    """Compiles schemas into a C++ library, without warnings.

    The paths of imports and includes start at the folder `root`: `import "quorum/v1/record.proto"` and
    `#include "quorum/v1/record.pb.h"` for proto/quorum/v1/record.proto.

    Args:
      name: of the C++ library. `name_protos` is a filegroup of the schemas and all their imports.
      srcs: .proto files of this package.
      deps: other quorum_proto_library targets that the schemas import.
      grpc: whether the schemas have services; then the macro also makes stubs such as record.grpc.pb.h.
      separate_stubs: whether the stubs are the library `name_stubs`, so that users of the messages do not compile them.
      root: the folder of this repository where the paths of imports start. It must contain this package.
      visibility: as in cc_library.
    """
    package = native.package_name()
    if package != root and not package.startswith(root + "/"):
        fail("%s is not below %s" % (package, root))
    folder = package[len(root) + 1:] + "/" if package != root else ""

    native.filegroup(
        name = name + "_protos",
        srcs = srcs + [_protos_label(label) for label in deps],
        visibility = visibility,
    )
    import_root = _REPOSITORY + "/" + root if _REPOSITORY else root
    arguments = ["--cpp_out=$(RULEDIR)/" + _GENERATED]
    if grpc:
        arguments += [
            "--plugin=protoc-gen-grpc=" + PROGRAMS["grpc_cpp_plugin"],
            "--grpc_out=$(RULEDIR)/" + _GENERATED,
        ]
    _generated_library(
        name = name,
        stems = [folder + src[:-len(".proto")] for src in srcs],
        srcs = srcs + [_protos_label(label) for label in deps],
        command = " ".join(
            [PROGRAMS["protoc"], "-I", import_root] + arguments +
            ["$(locations %s)" % src for src in srcs],
        ),
        grpc = grpc,
        separate_stubs = separate_stubs,
        deps = deps,
        visibility = visibility,
    )

def quorum_descriptor_set(name, srcs, deps = []):
    """A library with `name.inc`: a C++ string literal of the schemas' FileDescriptorSet, with their comments."""
    native.genrule(
        name = name + "_protoc",
        srcs = srcs + [_protos_label(label) for label in deps],
        outs = ["%s/%s.inc" % (_GENERATED, name)],
        cmd = r"""%s -I %s/proto --include_source_info -o $@.bin %s &&
od -An -v -to1 $@.bin | sed 's/ /\\/g; s/.*/"&"/' >$@ && rm $@.bin""" % (
            PROGRAMS["protoc"],
            _REPOSITORY or ".",
            " ".join(["$(location %s)" % src for src in srcs]),
        ),
        message = "Compiling schemas",
    )
    native.cc_library(name = name, textual_hdrs = ["%s/%s.inc" % (_GENERATED, name)], includes = [_GENERATED])

def quorum_every_schema(name, srcs):
    """A library for tests that links all of `srcs`. Its `name.h` lists the schemas that have services.

    Each schema must have a quorum_proto_library of its own name in this package.
    """
    folder = native.package_name()[len("proto/"):]
    header = "%s/%s/%s.h" % (_GENERATED, folder, name)
    native.genrule(
        name = name + "_header",
        testonly = True,
        srcs = srcs,
        outs = [header],
        cmd = r"""{
  echo '#pragma once'
  echo '#include <vector>'
  for schema in $(SRCS); do echo "#include \"%s/$$(basename $$schema .proto).pb.h\""; done
  echo 'namespace %s {'
  echo 'inline std::vector<const google::protobuf::FileDescriptor*> SchemasWithServices() { return {'
  for schema in $$(grep -l '^service ' $(SRCS)); do
    sed -n '/^message /{s/^message \([A-Za-z]*\).*/\1::descriptor()->file(),/p;q}' $$schema
  done
  echo '};}}'
} >$@""" % (folder, folder.replace("/", "::")),
    )
    native.cc_library(
        name = name,
        testonly = True,
        hdrs = [header],
        includes = [_GENERATED],
        deps = [":" + src[:-len(".proto")] for src in srcs],
    )

def _protos_label(label):
    if ":" in label:
        return label + "_protos"
    return label + ":" + label.split("/")[-1] + "_protos"

def _generated_library(name, stems, srcs, command, grpc, separate_stubs, deps, visibility):
    messages = [_GENERATED + "/" + stem + ".pb" for stem in stems]
    stubs = [_GENERATED + "/" + stem + ".grpc.pb" for stem in stems] if grpc else []
    native.genrule(
        name = name + "_protoc",
        srcs = srcs,
        outs = [stem + suffix for stem in messages + stubs for suffix in [".h", ".cc"]],
        cmd = "mkdir -p $(RULEDIR)/%s && %s" % (_GENERATED, command),
        message = "Compiling schemas",
    )
    libraries = ["@system//:grpc++" if grpc else "@system//:protobuf"]
    if separate_stubs:
        _compiled(name, messages, deps + libraries, visibility)
        _compiled(name + "_stubs", stubs, [name] + libraries, visibility, hot = False)
    elif grpc:
        _compiled(name + "_messages", messages, deps + libraries, visibility)
        _compiled(name, stubs, [name + "_messages"] + libraries, visibility, hot = False, exported = messages)
    else:
        _compiled(name, messages, deps + libraries, visibility)

def _compiled(name, stems, deps, visibility, hot = True, exported = []):
    chosen = _profile(instrumented = False, hot = hot)
    native.cc_library(
        name = name,
        srcs = [stem + ".cc" for stem in stems],
        hdrs = [stem + ".h" for stem in stems + exported],
        copts = ["-w"] + chosen.copts + (LAYERING_FLAGS if chosen.deps else []),
        # Bazel passes this folder with -isystem, so the compiler gives no warnings about generated headers.
        includes = [_GENERATED],
        deps = deps + chosen.deps,
        visibility = visibility,
    )
