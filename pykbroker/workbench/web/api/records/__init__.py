"""The page's endpoints for records. They read and write through admin/records.

finding       the endpoints that read
tracing       the endpoints that follow one id through all topics
producing     the endpoint that writes one record
uploading     the endpoint that writes the records of a file
resending     the endpoints that edit a stored record and send it again
"""
