"""TLS, configured with Kafka's settings. No I/O except for files. The sockets are in network/tls_transport.py.

The PKCS12 reader is our own, because `cryptography` returns only the first key, does not report which certificates Java
trusts, and accepts no separate password for a key.

stores               keys and certificates from PEM, PKCS12 and JKS (DefaultSslEngineFactory)
jks, pkcs12          the two formats of Java's stores
pbe, rc2             the encryption in PKCS12
certificate          the fields of a certificate
trust                Java's rules for trust anchors and weak algorithms (PKIXValidator)
checked_context      an ssl.SSLContext that applies these rules after each handshake
context              the settings of a listener → ssl.SSLContext
ssl_factory          a listener's current context, reloaded when its stores change (SslFactory)
distinguished_names  the subject of a client certificate, and ssl.principal.mapping.rules (SslPrincipalMapper)
own_authority        the CA and certificates that `serve --tls` generates
der                  the part of ASN.1 that the other modules need
"""
