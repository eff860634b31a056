"""Calls the services of one client library, whether they block or are coroutines."""

import asyncio
import inspect
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from threading import Event


class Client:
    def __init__(self, kafka, services, more_settings=()):
        self._services = services
        self._settings = kafka.client_config() if hasattr(services, "KafkaException") else kafka.client_kwargs()
        self._settings.update(more_settings)

    def call(self, name, *arguments, **options):
        result = getattr(self._services, name)(self._settings, *arguments, **options)
        return asyncio.run(result) if inspect.iscoroutine(result) else result

    def serve(self, name, *arguments, until, **options):
        """Runs a service until the function `until` returns. If the service crashes, raises its error immediately."""
        stopping, threads = Event(), ThreadPoolExecutor()
        service, waiting = threads.submit(self.call, name, stopping, *arguments, **options), threads.submit(until)
        threads.shutdown(wait=False)  # after a crash, the wait ends when the broker closes
        try:
            wait([service, waiting], return_when=FIRST_COMPLETED)
        finally:
            stopping.set()
        service.result()
        waiting.result()
