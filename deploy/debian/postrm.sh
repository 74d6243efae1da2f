#!/bin/sh
# Never deletes records, because they may be the last copy. The user stays, since it owns them.
set -e
if [ "$1" = purge ]; then
  rm -f /etc/systemd/system/multi-user.target.wants/quorumd.service
  if [ -d /var/lib/quorum ] && ! rmdir /var/lib/quorum 2>/dev/null; then
    echo "quorum: the data in /var/lib/quorum is kept; delete it yourself if you do not need it"
  fi
fi
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
