# The image of a node, with quorumd and quorumctl. Build it at the root of the repository:
#
#   docker build -f deploy/Dockerfile -t quorum .
#
# Everything comes from Debian and the build context. Debian 13 works too: --build-arg BASE=debian:trixie-slim. To use the
# same Debian in every build, name the base image with its digest: --build-arg BASE=debian:bookworm-slim@sha256:...
ARG BASE=debian:bookworm-slim

FROM ${BASE} AS build
SHELL ["/bin/bash", "-o", "pipefail", "-c"]
WORKDIR /quorum
COPY . .
# The context has no .git. For the commit in --version: --build-arg QUORUM_COMMIT="$(git rev-parse --short HEAD)"
ARG QUORUM_COMMIT=unknown
# Also installs Bazel, clang and the headers of the libraries.
RUN ./dev build //service/server:quorumd //client/quorumctl \
    && strip -o /usr/local/bin/quorumd bazel-bin/service/server/quorumd \
    && strip -o /usr/local/bin/quorumctl bazel-bin/client/quorumctl/quorumctl
# Finds the packages of the libraries that the two programs load, because their names differ between releases of Debian.
# The patterns begin with "*", because some packages list their files below /lib and others below /usr/lib.
RUN ldd /usr/local/bin/quorumd /usr/local/bin/quorumctl \
    | sed -nE 's,.* => (/usr)?(/\S+) .*,*\2,p' | sort -u \
    | xargs dpkg -S | cut -d: -f1 | sort -u >/library_packages

FROM ${BASE}
COPY --from=build /library_packages /usr/share/doc/quorum/
# Versions are not pinned, so that a new build has Debian's security fixes.
# hadolint ignore=DL3008
RUN apt-get update \
    && xargs apt-get install -y --no-install-recommends </usr/share/doc/quorum/library_packages \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 65532 quorum \
    && useradd --uid 65532 --gid quorum --no-create-home --home-dir /nonexistent \
      --shell /usr/sbin/nologin quorum \
    && install -d -o quorum -g quorum -m 0700 /var/lib/quorum
COPY --from=build /usr/local/bin/quorumd /usr/local/bin/quorumctl /usr/local/bin/
COPY LICENSE /usr/share/doc/quorum/LICENSE
LABEL org.opencontainers.image.title="quorum" \
      org.opencontainers.image.description="A node of a Quorum cluster: replicated logs over gRPC" \
      org.opencontainers.image.licenses="Apache-2.0"
# As a number, because Kubernetes can check only a number for not being root.
USER 65532:65532
# 7101: gRPC for clients and other nodes. 7201: /metrics, /livez and /readyz.
EXPOSE 7101 7201
# After SIGTERM the process hands over its leaderships before it ends. The image needs no
# HEALTHCHECK, because orchestrators probe the node with gRPC health calls.
STOPSIGNAL SIGTERM
HEALTHCHECK NONE
ENTRYPOINT ["/usr/local/bin/quorumd"]
CMD ["--help"]
