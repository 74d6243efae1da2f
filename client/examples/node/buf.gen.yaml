# `npm run generate` makes the typed stubs with this template.
version: v2
clean: true
plugins:
  - local: node_modules/.bin/protoc-gen-ts_proto
    out: gen
    opt:
      - env=node
      - esModuleInterop=true
      - outputServices=grpc-js
      # The ids of producers and topics do not fit a number.
      - forceLong=bigint
      # Node.js only strips types, so it needs full file names, and has no enums.
      - importSuffix=.ts
      - enumsAsLiterals=true
    include_imports: true
    include_wkt: true
