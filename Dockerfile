# Builds and runs Quorum where ./dev cannot run by itself, such as on a Mac (CONTRIBUTING.md, "Build").
# The image for production is that of ./dev release, which has no shell.

# The toolchain's platform, as in third_party/toolchain/platform.ini.
ARG PLATFORM=linux/amd64

# Only what ./dev needs. It installs the compiler and the libraries itself.
FROM --platform=${PLATFORM} debian:13-slim AS dev
RUN apt-get update \
  && apt-get install -y --no-install-recommends ca-certificates git python3 python3-pip \
  && rm -rf /var/lib/apt/lists/*
RUN useradd --create-home --uid 1000 --shell /bin/bash quorum
USER quorum
# A volume on this folder inherits its owner.
RUN mkdir /home/quorum/.cache
WORKDIR /home/quorum

FROM dev AS build
COPY --chown=quorum . /home/quorum/quorum
# Names the commit for --version if the context lacks the repository, as a git worktree does.
ARG QUORUM_COMMIT
RUN quorum/dev install --prefix=/home/quorum/installed

FROM --platform=${PLATFORM} debian:13-slim
COPY --from=build --chown=0:0 /home/quorum/installed /usr/local
RUN useradd --create-home --home-dir /var/lib/quorum --uid 65532 quorum
USER quorum
EXPOSE 7101 7201
ENTRYPOINT ["quorumd"]
CMD ["dev", "--data-dir=/var/lib/quorum/data", "--listen-address=0.0.0.0:7101"]
