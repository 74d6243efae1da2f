name: Languages
description: Installs what the gate takes from the machine, and not from the locked toolchain.
runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with: {distribution: temurin, java-version: "25"}
    - uses: actions/setup-node@v6
      with: {node-version: "26"}
    # sudo replaces PATH, so all programs get links in /usr/local/bin.
    - shell: bash
      env:
        MAVEN: 3.10.3
        SHA256: b1700e1b386c37af31b844749c33b478b7074646af6bd7f399eede47538176a1
      run: |
        cd "${RUNNER_TEMP}"
        folder="https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/${MAVEN}"
        curl --fail --silent --show-error --output maven.tar.gz "${folder}/apache-maven-${MAVEN}-bin.tar.gz"
        sha256sum --check <<<"${SHA256}  maven.tar.gz"
        tar -xzf maven.tar.gz
        sudo ln -sf "${PWD}/apache-maven-${MAVEN}/bin/mvn" "${JAVA_HOME}"/bin/* \
          "$(command -v node)" "$(command -v npm)" /usr/local/bin
