#!/bin/sh
# Starts nothing. A new node needs `quorumd format` first, and only the operator knows when the
# cluster can spare a running one.
set -e
[ "$1" = configure ] || exit 0

getent group quorum >/dev/null || groupadd --system quorum
getent passwd quorum >/dev/null || useradd --system --gid quorum --no-create-home \
  --home-dir /var/lib/quorum --shell /usr/sbin/nologin quorum
# A disk may be mounted there already, and then the folder belongs to root.
install -d -o quorum -g quorum -m 700 /var/lib/quorum
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

if [ -n "$2" ]; then
  echo "quorum: a running node keeps its old program. Restart one node after the other, each when"
  echo "quorum: its page /stoppable says yes."
else
  echo "quorum: edit /etc/quorum/quorumd.flags, run quorumd format as the user quorum, and then"
  echo "quorum: systemctl enable --now quorumd"
fi
