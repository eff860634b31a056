"""One file per API. `broker/` runs in the broker, `controller/` in the controller. Handlers never import trio.

May import layers 0–3, request.py and services.py; never another handler. Kafka: KafkaApis, ControllerApis.

A handler module, `broker/<api>.py`, defines

    async def handle(broker: Services, ctx: RequestContext, request: XRequest) -> XResponse | RawResponse | None

or, for a frequent API, a plain `def handle` that returns the response if it is ready and a coroutine if it must wait.
That avoids waking a task. None means that no response is sent (Produce with acks=0). The handler raises KafkaError
for an error of the whole request and MAY define `def error_response(request: XRequest, error: KafkaError, version: int)
-> XResponse` to put it where Kafka does (AbstractRequest.getErrorResponse); without it dispatch sets the top-level
error_code and error_message.

If a response depends only on the metadata image, the module MAY define `basis` to have it cached
(response_cache.py). An optional `handle_large` takes the requests that are too large to handle without yielding
(large_messages.py).

There are two ways to authorize a request. `CLUSTER_OPERATION = "ALTER"` in the module requires that operation on the
cluster (cluster_operation.py). Otherwise the handler checks each resource (authorization.py).

Fast path (Produce, Fetch and others): a module with `FAST = True` gets the bytes, not a decoded request:

    def handle_frame(broker: Services, ctx: RequestContext, frame: memoryview, body_position: int)
        -> bytearray | RawResponse | None, or an awaitable of one

- A bytearray is a whole response frame. The dispatcher fills in its first 8 bytes: the length and the correlation id.
- `frame` is the whole request frame without its length prefix, writable, a view into the connection's receive buffer;
  the body starts at `body_position` (the header is parsed already). The view and slices of it are valid until the
  response is returned, across awaits too. They must not be kept after that.
- It is called synchronously. If the response is ready, it returns it, without the cost of a coroutine or a
  checkpoint. If it must wait (min.bytes, acks=all with followers), it returns a coroutine for the remaining work,
  which the connection awaits. Other tasks may run before that coroutine starts, so the handler must register its
  listener before returning, or check the condition again in the coroutine. A plain
  `async def handle_frame` obeys this contract as well.
- A handler that waits may set `ctx.early` (request.EarlyResponder), to respond before its coroutine resumes.
- KafkaError and MalformedFrame may be raised. For a KafkaError dispatch decodes the request with the generated codec
  and calls `error_response` as for any other handler.
"""
