# `buf generate` writes the Go stubs of client/go. It needs Go and a network. Each other language
# has its own template, client/examples/LANGUAGE/buf.gen.yaml.
version: v2
inputs:
  - directory: .
    # Google's Go modules have these types. With a second copy, every program would end at its
    # start.
    exclude_paths:
      - proto/google
plugins:
  - local: [go, run, google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12]
    out: client/go
    opt: module=github.com/quorum-log/quorum/client/go
  - local: [go, run, google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2]
    out: client/go
    opt: module=github.com/quorum-log/quorum/client/go
