"""SASL: bytes of the other side and the time go in, bytes and a principal come out.

login            the order of requests on a connection until its client is known, and again later, KIP-368
                 (SaslServerAuthenticator)
listener         what the settings of a listener say of logins: mechanisms and users
jaas             settings as people copy them from Kafka's documentation, read as data (JaasContext)
jaas_file        the JAAS file that a system property names (ConfigFile)
conversation     what all mechanisms have in common (SaslServer)
plain, scram, oauthbearer   one mechanism a file (PlainSaslServer, ScramSaslServer, OAuthBearerSaslServer)
signed_tokens    tokens that an identity provider has signed (BrokerJwtValidator)
key_set          its public keys, from a file or by a thread over HTTP
web_keys         which keys of a JWKS may verify a signature (jose4j)
client           the other side: a node that logs in to another one (SaslClientAuthenticator)
"""
