#!/bin/bash
# peer.sh (etcd | nats | kafka | confluent): prints the folder with the server and the client of a
# system that ./dev bench compares with Quorum, or with Kafka's client for Python. If they are
# missing, builds them first. The versions are fixed in tests/bench/peers: in go.mod, with checksums
# in go.sum, in pom.xml and in requirements.txt.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"
# shellcheck source=tools/dev/java.bash
source tools/dev/java.bash

server=
case "${1:-}" in
  etcd) sources=tests/bench/peers/go server=go.etcd.io/etcd/server/v3 ;;
  nats) sources=tests/bench/peers/go server=github.com/nats-io/nats-server/v2 ;;
  kafka) sources=tests/bench/peers/kafka ;;
  confluent) sources=tests/bench/peers/confluent ;;
  *) die "usage: peer.sh (etcd | nats | kafka | confluent)" ;;
esac
# confluent-kafka is compiled for one version of Python.
hash="$({ find "${sources}" -type f | LC_ALL=C sort; echo third_party/toolchain/python.lock; } |
  xargs cat | sha256sum | cut -c1-16)"
folder="${QUORUM_TOOLS}/bench-$1-${hash}"

build_go() {
  use go
  cd "${sources}"
  export CGO_ENABLED=0 GOFLAGS=-buildvcs=false
  # From 1.21 on, Go gets the version that go.mod names by itself.
  go list -m -f '{{.Version}}' "${server}" >"${new}/version" ||
    die "$1 needs the Go that ${sources}/go.mod names"
  go build -o "${new}/server" "${server}"
  go build -o "${new}/client" .
}

build_kafka() {
  use_java
  mvn --batch-mode --quiet --strict-checksums --file "${sources}/pom.xml" \
    org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
    -DoutputDirectory="${new}"
  javac --release "${JAVA_VERSION_MIN}" -Xlint:all,-path -Werror -cp "${new}/*" -d "${new}" \
    "${sources}"/{Client,Job,Jobs,Loop}.java
  basename "${new}"/kafka-clients-*.jar .jar | cut -d- -f3 >"${new}/version"
}

build_confluent() {
  use python
  python3 -m pip install --quiet --disable-pip-version-check --no-deps --only-binary=:all: \
    --target="${new}" --requirement="${sources}/requirements.txt"
}

if [[ ! -d "${folder}" ]]; then
  echo "dev: installing $1 in ${folder}; the first time takes a few minutes" >&2
  mkdir -p "${QUORUM_TOOLS}"
  new="$(mktemp -d "${folder}.XXXXXX")"
  trap 'rm -rf "${new}"' EXIT
  if [[ -n "${server}" ]]; then build_go "$1" >&2; else "build_$1" >&2; fi
  # Move the complete folder in one step, so that no other process sees a part of it.
  mv -T "${new}" "${folder}" || [[ -d "${folder}" ]]
fi
echo "${folder}"
