# The JDK and Maven, for the verbs that build the Java client. Source common.bash first.
# shellcheck shell=bash

# The oldest versions that client/java/pom.xml accepts.
JAVA_VERSION_MIN=25
MAVEN_VERSION_MIN=3.10

# Ends the command unless the JDK and Maven are new enough. Debian 12's are not, so this installs
# nothing. Maven runs on the JDK of JAVA_HOME, which can differ from the one in PATH.
use_java() {
  local java javac maven
  java="$(java -version 2>&1)" || true
  javac="$(javac -version 2>&1)" || true
  maven="$(mvn --batch-mode --version 2>&1)" || true
  require_java_tool "java in PATH" "${JAVA_VERSION_MIN}" 'version "' "${java}"
  require_java_tool "javac in PATH" "${JAVA_VERSION_MIN}" "javac " "${javac}"
  require_java_tool "mvn in PATH" "${MAVEN_VERSION_MIN}" "Apache Maven " "${maven}"
  require_java_tool "the JDK of JAVA_HOME" "${JAVA_VERSION_MIN}" "Java version: " "${maven}"
}

# require_java_tool NAME MINIMUM PREFIX OUTPUT: the version is the number behind PREFIX in OUTPUT.
require_java_tool() {
  local needs="this needs JDK ${JAVA_VERSION_MIN} and Maven ${MAVEN_VERSION_MIN}, or newer"
  [[ "$4" =~ "$3"([0-9][0-9.]*) ]] || die "${needs}, but $1 is missing or does not run: $4"
  printf '%s\n' "$2" "${BASH_REMATCH[1]}" | sort --version-sort --check=quiet ||
    die "${needs}, but $1 has version ${BASH_REMATCH[1]}"
}

# Runs Maven on client/java. A build is too short for the JVM's optimizing compiler to pay off.
maven() {
  MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" \
    mvn --batch-mode --quiet --file "${QUORUM_ROOT}/client/java/pom.xml" "$@"
}
