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
    - FIELD_NO_DELETE_UNLESS_NUMBER_RESERVED
  except:
    # go_package may change, because `./dev polyglot` checks that it names the path of the Go stubs.
    - FILE_SAME_GO_PACKAGE
  ignore:
    - proto/google
    - proto/grpc
  ignore_only:
    # Nodes need to understand only the previous release, so the schemas between nodes may reserve a field.
    FIELD_NO_DELETE:
      - proto/quorum/v1/node.proto
      - proto/quorum/v1/observer.proto
      - proto/quorum/v1/voter.proto
    # The number 5 of ControlRecord was reserved for the record that uses it now. No program has written it before.
    RESERVED_MESSAGE_NO_DELETE:
      - proto/quorum/v1/record.proto
