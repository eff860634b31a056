"""Client quotas (QuotaFactory).

quota_managers        all quotas of a node, and the usage of one request           (QuotaManagers, RequestHandlerHelper)
client_quota_manager  produce, fetch and request time quotas                       (ClientQuotaManager, ClientRequest…)
controller_mutation_quota_manager   rate of partition creations and deletions      (ControllerMutationQuotaManager)
connection_rates      connection rate per IP address                               (ConnectionQuotas)
sensors               which quota applies to a client, and which clients share it  (DefaultQuotaCallback)
rate                  windowed rate and token bucket                               (SampledStat, Rate, TokenBucket)

Sans-I/O. Imported only once a quota is configured. metered_request.py records the usage of requests, and
network/connection.py mutes throttled connections.
"""
