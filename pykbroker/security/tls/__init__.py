"""TLS as Kafka's settings describe it. Pure but for reading files; sockets are network/tls_transport.py.

stores               keys and certificates from PEM, PKCS12 and JKS (DefaultSslEngineFactory)
jks, pkcs12          the two formats of Java's stores
pbe, rc2             the encryption in PKCS12
certificate          the fields of a certificate
trust                Java's rules for trust anchors and weak algorithms (PKIXValidator)
checked_context      an ssl.SSLContext that applies these rules after each handshake
context              the settings of a listener → ssl.SSLContext
ssl_factory          the context of the moment: stores are replaced while the node runs (SslFactory)
distinguished_names  who a client certificate is about, and ssl.principal.mapping.rules (SslPrincipalMapper)
java_regex           the syntax of the patterns in those rules
own_authority        certificates for people who have none, as `serve --tls` makes them
der                  the part of ASN.1 that the others need
"""
