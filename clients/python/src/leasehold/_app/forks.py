"""Separates the server from a child that the user's code forks, as multiprocessing does."""

import contextlib
import os
import signal
import socket
import threading


def detach_children(signals: list[signal.Signals], ports: list[int]) -> None:
    """Have each child drop the server's handlers of these signals, and its sockets on these local ports.

    A Pool ends its children with SIGTERM. They would otherwise survive that, and pass it on to the server through the
    wakeup descriptor. With the sockets, a child would keep the port and its connections open after the server's exit.
    """
    forking = threading.local()
    is_server = True

    def block_signals() -> None:  # a signal can reach the child before `detach` has run
        forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, signals)

    def unblock_signals() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, forking.mask)

    def detach() -> None:
        nonlocal is_server
        if is_server:  # a grandchild keeps what its parent has set up
            is_server = False
            signal.set_wakeup_fd(-1)
            for number in signals:
                signal.signal(number, signal.SIG_DFL)
            signal.signal(signal.SIGINT, signal.default_int_handler)
            _drop_sockets(ports)

    os.register_at_fork(after_in_child=detach)
    os.register_at_fork(before=block_signals, after_in_parent=unblock_signals, after_in_child=unblock_signals)


def _drop_sockets(ports: list[int]) -> None:
    # With a default timeout, a new socket object would make the parent's descriptor non-blocking too.
    timeout = socket.getdefaulttimeout()
    socket.setdefaulttimeout(None)
    with open(os.devnull) as null:
        for descriptor in map(int, os.listdir("/dev/fd")):
            with contextlib.suppress(OSError):  # it is no socket
                if _tcp_port(descriptor) in ports:
                    # The number must stay taken, because the object that owns it may yet close it.
                    os.dup2(null.fileno(), descriptor, inheritable=False)
    socket.setdefaulttimeout(timeout)


def _tcp_port(descriptor: int) -> int | None:
    borrowed = socket.socket(fileno=descriptor)
    try:
        is_tcp = borrowed.family in (socket.AF_INET, socket.AF_INET6) and borrowed.type == socket.SOCK_STREAM
        return borrowed.getsockname()[1] if is_tcp else None
    finally:
        borrowed.detach()
