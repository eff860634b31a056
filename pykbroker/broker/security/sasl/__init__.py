"""SASL authentication. Takes the peer's bytes and the current time, and returns response bytes and a principal.

login            the state machine for authentication and re-authentication, KIP-368 (SaslServerAuthenticator)
listener         a listener's SASL settings: mechanisms and users
jaas             parses JAAS configs without loading classes (JaasContext)
jaas_file        the JAAS file that a system property names (ConfigFile)
conversation     the interface of all mechanisms (SaslServer)
plain, scram, oauthbearer   one mechanism each (PlainSaslServer, ScramSaslServer, OAuthBearerSaslServer)
signed_tokens    validates tokens that an identity provider has signed (BrokerJwtValidator)
key_set          loads the provider's public keys from a file, or over HTTP in a thread
web_keys         selects the keys of a JWKS that may verify a signature (jose4j)
client           the client side, for a node that authenticates to another node (SaslClientAuthenticator)
"""
