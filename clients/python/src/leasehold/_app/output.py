"""Keeps a broken log from failing the user's code."""

import io
import sys
from collections.abc import Buffer


class _LossyFile(io.FileIO):
    def write(self, data: Buffer, /) -> int:
        size = memoryview(data).nbytes
        try:
            return super().write(data) or size  # None means that a non-blocking pipe is full
        except OSError:
            return size


def drop_unwritable_output() -> None:
    """Have standard output and error discard what they cannot write, as after a closed terminal or on a full disk.

    A tool that prints after its effect would otherwise raise, and leave its outcome unknown.
    """
    for name in ("stdout", "stderr"):
        stream = getattr(sys, name)
        if isinstance(stream, io.TextIOWrapper):
            file = _LossyFile(stream.fileno(), "w", closefd=False)
            file.name = stream.name
            lossy = io.TextIOWrapper(
                file if stream.write_through else io.BufferedWriter(file),
                stream.encoding,
                stream.errors,
                line_buffering=stream.line_buffering,
                write_through=stream.write_through,
            )
            vars(lossy)["mode"] = "w"  # open() sets this too, and some libraries read it
            setattr(sys, name, lossy)
