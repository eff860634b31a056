"""Authentication and authorization. Sans-I/O, except for reading and writing small files.

tls                keys, certificates and their principals
sasl               PLAIN, SCRAM and OAUTHBEARER authentication, for server and client
scram              keys of SCRAM credentials (RFC 5802)
scram_arguments    parses the credentials of `format --add-scram`
delegation_tokens  HMACs and SCRAM credentials of delegation tokens (KIP-48)
authorizer         ACL authorization (StandardAuthorizer)
access_log         records the permissions that requests need
acl_filter         filters of DescribeAcls and DeleteAcls (AclBindingFilter)
hosts              matches the host of an ACL
private_file       writes small files with secrets

May import protocol, record, metadata, config. Kafka: org.apache.kafka.common.security, kafka.metadata.authorizer.
"""
