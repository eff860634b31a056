"""Keeps and decodes the clients' requests and responses, which capture/ copies.

recording  which requests are kept, and for how long
recorder   starts and ends a broker's recording, and limits the CPU time for decoding
summary    describes a request in one line
answers    describes a successful response in a few words
decoded    request and response in full, without secrets
clients    GET /api/clients
requests   GET /api/wire/requests and /api/wire/request
"""
