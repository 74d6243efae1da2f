# The JDK and Maven, for the verbs that build the Java client. Source common.bash first.
# shellcheck shell=bash

# Users build their programs with the JDK of their distribution, so these come from Debian.
use_java() {
  local packages=()
  command -v javac >/dev/null || packages+=(default-jdk-headless)
  command -v mvn >/dev/null || packages+=(maven)
  [[ ${#packages[@]} -eq 0 ]] || install_packages "${packages[@]}" >&2
}

# Runs Maven on client/java. A build is too short for the JVM's optimizing compiler to pay off.
maven() {
  MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" \
    mvn --batch-mode --quiet --file "${QUORUM_ROOT}/client/java/pom.xml" "$@"
}
