# Makes images for tests.
# shellcheck shell=bash

# pack_image NAME ROOT ENTRY_POINT: prints an archive in the format of `docker save`, whose one
# layer is the folder ROOT. ENTRY_POINT is a list in JSON.
pack_image() (
  folder="$(mktemp -d)"
  trap 'rm -rf "${folder}"' EXIT
  tar -C "$2" -cf "${folder}/layer.tar" .
  cat >"${folder}/config.json" <<END
{"os": "linux", "architecture": "amd64",
 "config": {"User": "65532:65532", "Env": ["PATH=/bin:/usr/local/bin"], "Entrypoint": $3},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <"${folder}/layer.tar" | cut -c1-64)"]}}
END
  echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$1\"], \"Layers\": [\"layer.tar\"]}]" \
    >"${folder}/manifest.json"
  tar -C "${folder}" -c manifest.json config.json layer.tar
)

# unpack_image ARCHIVE ROOT
unpack_image() {
  local layers layer
  layers="$(tar -xOf "$1" manifest.json | python3 -c \
    'import json, sys; print(*json.load(sys.stdin)[0]["Layers"])')" || return
  mkdir -m 755 "$2"
  for layer in ${layers}; do tar -xOf "$1" "${layer}" | tar -xz -C "$2" || return; done
}

# launcher_of ROOT NAME: prints a script that runs a program of an unpacked image, with the image's
# own loader and libraries.
launcher_of() {
  cat <<END
#!/bin/sh
exec "$1"/lib*/ld-linux-* --library-path "$1/usr/lib64" "$1/usr/local/bin/$2" "\$@"
END
}
