"""The threads of plain functions."""

import queue
import threading
from collections.abc import Callable

_IDLE = 10  # seconds

Work = Callable[[Callable[[], None]], None]
"""It gets a function, which it calls if its thread may be used again."""


class ThreadPool:
    """Starts all work at once, and keeps few threads.

    Libraries such as Django keep a database connection for each thread, which lasts until the thread ends. So only one
    thread stays idle for long.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()  # guards the other fields
        self._idle: list[queue.SimpleQueue[Work | None]] = []
        self._threads: set[threading.Thread] = set()
        self._closed = False

    def start(self, work: Work) -> None:
        with self._lock:
            if self._idle:
                self._idle.pop().put(work)  # the last one used, so that the others expire
                return
            inbox: queue.SimpleQueue[Work | None] = queue.SimpleQueue()
            inbox.put(work)
            thread = threading.Thread(target=self._serve, args=[inbox], name="leasehold function")
            thread.start()
            self._threads.add(thread)

    def close(self, wait: bool) -> None:
        with self._lock:
            self._closed = True
            while self._idle:
                self._idle.pop().put(None)
            threads = list(self._threads)
        if wait:
            for thread in threads:
                thread.join()

    def _serve(self, inbox: queue.SimpleQueue[Work | None]) -> None:
        kept = True

        def keep() -> None:
            nonlocal kept
            with self._lock:
                if not self._closed:
                    kept = True
                    self._idle.append(inbox)

        while kept and (work := self._next(inbox)):
            kept = False
            work(keep)
            del work  # an idle thread must not hold the arguments and the result
        with self._lock:
            self._threads.discard(threading.current_thread())

    def _next(self, inbox: queue.SimpleQueue[Work | None]) -> Work | None:
        while True:
            try:
                return inbox.get(timeout=_IDLE)
            except queue.Empty:
                with self._lock:
                    if inbox in self._idle[:-1]:
                        self._idle.remove(inbox)
                        return None
