# The rules for lint, format and compatibility of the schemas; see proto/README.md.
version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
    - COMMENTS
  ignore:
    # These schemas come from other projects and stay unchanged.
    - proto/google
    - proto/grpc
breaking:
  use:
    - FILE
  except:
    # go_package may change, because `./dev polyglot` checks that it names the path of the Go stubs.
    - FILE_SAME_GO_PACKAGE
  ignore:
    - proto/google
    - proto/grpc
  ignore_only:
    # The number 5 of ControlRecord was reserved for the record that uses it now. No program has written it before.
    RESERVED_MESSAGE_NO_DELETE:
      - proto/quorum/v1/record.proto
