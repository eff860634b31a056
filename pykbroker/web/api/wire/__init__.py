"""The conversations of clients with the brokers. capture/ copies the requests, and this package keeps and decodes them.

recording  which requests are kept, and for how long
recorder   starts and ends the recording of a broker, and limits the time for decoding
summary    what a request is about; answers has its response in a few words
decoded    request and response in full, without secrets
clients    GET /api/clients
requests   GET /api/wire/requests and /api/wire/request
"""
