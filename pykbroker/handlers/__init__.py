"""One file per API. `broker/` runs in the broker, `controller/` in the controller. Handlers never import trio.

May import layers 0–3, request.py and services.py; never another handler. Kafka: KafkaApis, ControllerApis.

A handler module, `broker/<api>.py`, defines

    async def handle(broker: Services, ctx: RequestContext, request: XRequest) -> XResponse | RawResponse | None

or, where the API is asked often, a plain `def handle` that returns the answer when it is there at once and a coroutine
for it when it must wait: that wakes no task. None means: no answer at all (Produce with acks=0). It raises KafkaError
for an error of the whole request and MAY define `def error_response(request: XRequest, error: KafkaError, version: int)
-> XResponse` for where Kafka puts that error (AbstractRequest.getErrorResponse); without it dispatch sets the top-level
error_code and error_message.

Where an answer hangs on the metadata image alone the module MAY define `basis`: it is encoded once then
(response_cache.py). `handle_large` beside a `handle` takes requests that are too large to be handled at one go
(large_messages.py).

What the client may do is asked in one of two ways: `CLUSTER_OPERATION = "ALTER"` in the module keeps out who may not do
that on the cluster (cluster_operation.py), or the handler asks for each resource (authorization.py).

Fast path (Produce, Fetch): a module with `FAST = True` gets the bytes, not a decoded request:

    def handle_frame(broker: Services, ctx: RequestContext, frame: memoryview, body_position: int)
        -> RawResponse | None | Awaitable[RawResponse | None]

- `frame` is the whole request frame without its length prefix, writable, a view into the connection's receive buffer;
  the body starts at `body_position` (the header is parsed already). The view and slices of it are valid until the
  answer is returned, across awaits too; nothing may keep one afterwards.
- It is called synchronously. When the answer is there at once it returns it: no coroutine, no checkpoint, the cheap
  way. When it must wait (min.bytes, acks=all with followers) it does what it can and returns a coroutine for the rest,
  which the connection awaits: nothing is ever done twice, so no "not done" marker is needed. Others go on before the
  coroutine begins: what it waits for is listened to before, or looked at once more. A plain
  `async def handle_frame` obeys this contract as well.
- KafkaError and MalformedFrame may be raised. For a KafkaError dispatch decodes the request with the generated codec
  and asks `error_response` as for any other handler.
"""
