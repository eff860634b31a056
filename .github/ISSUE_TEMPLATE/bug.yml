name: Bug report
description: Report that pykbroker fails, or behaves differently from Apache Kafka.
body:
  - type: markdown
    attributes:
      value: >
        This report is public. Report a vulnerability privately instead, as the repository's security policy describes.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: >
        Include how you started the broker, the steps that show the problem, and the error message.
        Remove passwords, tokens and keys from commands, settings and logs.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: Paste the output of `pykbroker --version`, and name your operating system or the container image.
    validations:
      required: true
  - type: input
    id: client
    attributes:
      label: Client
      description: Name the client library or tool and its version, or write "none".
      placeholder: confluent-kafka 2.17.0 on Python 3.15
    validations:
      required: true
  - type: textarea
    id: why
    attributes:
      label: Output of `pykbroker why`
      description: >
        Run it while the broker has the problem. If the broker does not start, paste its output instead.
        Read the text first, and remove what is private: it can name your hosts, users, clients, groups and topics.
        If you ran it with `--token`, leave out the token.
      render: text
    validations:
      required: true
