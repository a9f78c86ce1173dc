"""Stands in for payment, shipping and mail services that deduplicate by key. effects.log lists what they have done."""

from pathlib import Path


async def send(effect: str, *, key: str) -> None:
    with Path("effects.log").open("a+") as log:
        log.seek(0)
        if f"\t{key}\n" not in log.read():
            log.write(f"{effect}\t{key}\n")
