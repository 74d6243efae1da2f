# buf generate --template client/examples/java/buf.gen.yaml
#
# This needs protoc and grpc_java_plugin, which are in Debian's packages protobuf-compiler and
# protobuf-compiler-grpc-java-plugin. If you build with Maven or Gradle, their plugins make the
# stubs instead; see client/java/pom.xml.
version: v2
inputs:
  - directory: .
    # The library proto-google-common-protos has the classes of these schemas.
    exclude_paths:
      - proto/google
plugins:
  - protoc_builtin: java
    out: gen/java
  - local: grpc_java_plugin
    out: gen/java
