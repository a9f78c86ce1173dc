import asyncio
import time

from leasehold._app.reporting import Throttle


def test_a_flood_of_lines_makes_few_messages_and_ends_with_the_newest() -> None:
    sent: list[str] = []

    async def flood() -> None:
        throttle = Throttle(asyncio.get_running_loop(), sent.append)
        for row in range(300_001):
            throttle.add(f"row {row}")
        for _ in range(3000):
            if sent[-1].endswith("row 300000"):
                return
            await asyncio.sleep(0.01)

    began = time.monotonic()
    asyncio.run(flood())
    assert sent[0] == "row 0"
    assert sent[-1].endswith("row 300000")
    assert len(sent) <= 2 + 10 * (time.monotonic() - began)
    assert max(message.count("row") for message in sent) <= 200


def test_lines_are_sent_while_the_event_loop_is_blocked() -> None:
    sent: list[str] = []
    with asyncio.Runner() as runner:
        throttle = Throttle(runner.get_loop(), sent.append)
        throttle.add("one")
        throttle.add("two")
        time.sleep(0.11)
        throttle.add("three")
        assert "\n".join(sent) == "one\ntwo\nthree"
