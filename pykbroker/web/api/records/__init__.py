"""The page's endpoints for records. They read and write through admin/records.

finding    the endpoints that read
producing  the endpoints that write
"""
