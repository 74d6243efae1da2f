# One member on this machine. PostgreSQL trusts every local connection, so this is for a trial only.
scope: demo
name: pg1

quorum:
  hosts: [127.0.0.1:7101, 127.0.0.1:7102, 127.0.0.1:7103]
  topic: patroni

restapi:
  listen: 127.0.0.1:8001

bootstrap:
  dcs:
    ttl: 30
    loop_wait: 2
    retry_timeout: 10
    postgresql:
      use_pg_rewind: true

postgresql:
  listen: 127.0.0.1:5441
  data_dir: gen/patroni/pg1
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  parameters:
    unix_socket_directories: ""
  pg_hba:
    - host all all 127.0.0.1/32 trust
    - host replication replicator 127.0.0.1/32 trust
