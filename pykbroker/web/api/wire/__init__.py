"""The conversations of clients with the brokers. why/wire/ copies the requests; here they are kept and decoded.

recording  which requests are kept, and for how long
recorder   starts and ends the recording of a broker, and rations the decoding
summary    what a request is about; answers has its answer in a few words
decoded    request and response in full, without secrets
clients    GET /api/clients
requests   GET /api/wire/requests and /api/wire/request
"""
