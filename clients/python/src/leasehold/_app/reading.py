import asyncio
import threading


class _Buffer(threading.local):
    def __init__(self) -> None:
        self.view = memoryview(bytearray(64 << 10))


_buffer = _Buffer()


class SharedBufferProtocol(asyncio.BufferedProtocol, asyncio.Protocol):
    """Feeds `data_received` from one buffer for all connections of a thread.

    asyncio otherwise allocates 256 KiB for each read, which costs more than the read of a short message.
    """

    def get_buffer(self, sizehint: int) -> memoryview:
        return _buffer.view

    def buffer_updated(self, nbytes: int) -> None:
        self.data_received(bytes(_buffer.view[:nbytes]))
