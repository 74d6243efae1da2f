// The help texts of the verbs for certificates, access and contexts. See help.h.

#pragma once

namespace quorum::client::quorumctl {

inline constexpr char kCertsHelp[] = R"(Make and check certificates. This needs no cluster.

Examples:
  quorumctl certs init --dir=pki --cluster-id=demo --node=1=host1 --node=2=host2 --node=3=host3
  quorumctl certs client shop --dir=pki
  quorumctl certs check pki/shop
)";

inline constexpr char kCertsInitHelp[] = R"(Make a CA, and certificates for nodes and for cn:admin.

Examples:
  quorumctl certs init --dir=pki --cluster-id=demo --node=1=host1 --node=2=host2 --node=3=host3
  quorumctl certs init --dir=pki --cluster-id=demo --node=1=host1,10.0.0.1 --renew

pki/node-N and pki/admin are folders for --tls-dir. pki/ca/ca.key can sign a node's name, which
gives the whole cluster, so keep it off the nodes. The CA lasts ten years, and --renew keeps it.
)";

inline constexpr char kCertsNodeHelp[] = R"(Make the certificate of a node, or one for all nodes.

Examples:
  quorumctl certs node 4 --host=host4 --host=10.0.0.4 --dir=pki
  quorumctl certs node --shared --host='*.quorum.shop.svc' --dir=pki
  quorumctl certs node 4 --dir=pki --renew

The folder is pki/node-N, or pki/nodes with --shared. The certificate also has the DNS name quorum,
for --tls-server-name. With --renew and without --host, the hosts stay.
)";

inline constexpr char kCertsClientHelp[] = R"(Make the certificate of the principal cn:NAME.

Examples:
  quorumctl certs client shop --dir=pki
  quorumctl certs client shop --dir=pki --renew --days=30

The folder is pki/NAME. The principal has no right until quorumctl access grant gives it one.
)";

inline constexpr char kCertsCheckHelp[] = R"(Show the certificates of a folder, and find faults.

Examples:
  quorumctl certs check pki/node-1
  quorumctl certs check pki/shop -o json | jq .certificate.expireTime

The exit code is 1 if a file is missing, damaged or out of date, if the files do not match, or
if a client's certificate names no principal. Without --as, a certificate with a URI urn:quorum: is
a node's, another one with clientAuth a client's, and any other one for --client-tls-dir.
)";

inline constexpr char kAccessHelp[] = R"(Grant, revoke and list the rights of principals.

Examples:
  quorumctl access grant cn:shop write 'orders-*'
  quorumctl access list
  quorumctl access whoami
)";

inline constexpr char kAccessGrantHelp[] = R"(Give a role to a principal.

Examples:
  quorumctl access grant cn:shop write 'orders-*'
  quorumctl access grant jwt:system:serviceaccount:shop:api read orders
  quorumctl access grant token:ci operate

A principal is cn:NAME, uri:NAME or dns:NAME for a certificate, jwt:SUBJECT, token:NAME, anonymous,
or anyone. A principal or a topic that ends in * stands for all names with that beginning.

Roles on a topic:
  read     read its records
  write    append
  fence    write, also as a named producer, and upload snapshots
  manage   read and fence; create, change, trim, restore and delete it
Roles on the cluster:
  observe  describe all topics and quorums, without records
  operate  observe; move replicas and leaders, remove nodes, upgrade
  admin    everything, including the access
)";

inline constexpr char kAccessRevokeHelp[] = R"(Take a grant back. Streams that need it end.

Examples:
  quorumctl access revoke cn:shop write 'orders-*'

The words must be those of the grant. Revoking a name does not cut it out of a pattern.
)";

inline constexpr char kAccessListHelp[] = R"(List all grants, tokens and quotas.

Examples:
  quorumctl access list
  quorumctl access list -o json >access.json

The JSON is the backup of grants and quotas, which access apply reads.
)";

inline constexpr char kAccessWhoamiHelp[] = R"(Show your principal, its grants and its quota.

Examples:
  quorumctl access whoami --tls-dir=pki/shop
)";

inline constexpr char kAccessApplyHelp[] = R"(Set the grants and quotas of a file.

Examples:
  quorumctl access apply access.json --prune --dry-run

A file, as access list -o json writes it:
  {"grants": [{"principal": "cn:shop", "role": "write", "topic": "orders"}],
   "quotas": [{"principal": "cn:shop", "writeBytesPerSecond": "10MiB", "callsMax": 100}],
   "topicQuotas": [{"topic": "team-*", "partitionsMax": 64}], "tokens": [{"name": "ci"}]}

The whole file is checked first. Up to 1000 changes are made all or none. A file creates no token.
)";

inline constexpr char kTokenHelp[] = R"(Create and delete static tokens.

Examples:
  quorumctl token create ci --expires=30d >ci.token
  quorumctl token delete ci
)";

inline constexpr char kTokenNewHelp[] = R"(Print a token for quorumd format. This needs no cluster.

Examples:
  quorumctl token new >admin.token

quorumd format --admin-token-file=admin.token makes it the administrator token:admin.
)";

inline constexpr char kTokenCreateHelp[] = R"(Create the principal token:NAME, and print its token.

Examples:
  quorumctl token create ci --expires=30d >ci.token

The token is printed only this once, because the cluster learns only its SHA-256. To replace a token
without a gap, grant to a pattern such as 'token:ci-*', and create a second one.
)";

inline constexpr char kTokenDeleteHelp[] = R"(Delete a token. Its streams end, and its grants stay.

Examples:
  quorumctl token delete ci
)";

inline constexpr char kQuotaHelp[] = R"(Limit a principal, or the partitions of topics.

Examples:
  quorumctl quota set cn:shop --write-bytes-per-second=10MiB
  quorumctl quota delete cn:shop

quorumctl access list shows the quotas.
)";

inline constexpr char kQuotaSetHelp[] = R"(Set a quota. It replaces all limits of the same name.

Examples:
  quorumctl quota set 'jwt:*' --write-bytes-per-second=10MiB --calls-max=100
  quorumctl quota set --topic='team-*' --partitions-max=64

Each principal that matches has the whole quota on each node, and the longest pattern counts. A
quota of topics holds for all that match together.
)";

inline constexpr char kQuotaDeleteHelp[] = R"(Delete a quota.

Examples:
  quorumctl quota delete 'jwt:*'
  quorumctl quota delete --topic='team-*'
)";

inline constexpr char kContextHelp[] = R"(Save the connection flags of a cluster under a name.

Examples:
  quorumctl context set prod --bootstrap=host1:7101 --tls-dir=pki/admin
  quorumctl context use prod

The file is $XDG_CONFIG_HOME/quorum/contexts.json, by default in ~/.config. It holds paths, and no
secrets. With --bootstrap or QUORUM_BOOTSTRAP, the current context does not count.
)";

inline constexpr char kContextSetHelp[] = R"(Save a context, in place of one with that name.

Examples:
  quorumctl context set prod --bootstrap=host1:7101,host2:7101 --tls-dir=pki/admin
  quorumctl context set ci --bootstrap=log.internal:443 --tls --token-file=ci.token --direct

Only flags are saved, and no variables. The first context becomes the current one.
)";

inline constexpr char kContextUseHelp[] = R"(Make a context the current one.

Examples:
  quorumctl context use prod
)";

inline constexpr char kContextListHelp[] = R"(List the contexts.

Examples:
  quorumctl context list
)";

inline constexpr char kContextDeleteHelp[] = R"(Delete a context. The files that it names stay.

Examples:
  quorumctl context delete prod
)";

}  // namespace quorum::client::quorumctl
