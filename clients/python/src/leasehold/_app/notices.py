"""Warnings about the user's code, which would otherwise repeat at every run and replay."""

import functools
import logging


@functools.lru_cache(maxsize=1000)
def warn_once(text: str) -> None:
    logging.getLogger("leasehold").warning("%s", text)
