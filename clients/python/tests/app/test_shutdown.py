import subprocess
import sys

# The thread leaves its generator while the main thread's stack is formatted. A finished generator has no callers.
MOVING_THREAD = """
import linecache, threading
from leasehold._app import shutdown

inside, leave, left = (threading.Event() for _ in range(3))

def pause():
    inside.set()
    yield leave.wait(60)

def hang():
    list(pause())
    left.set()
    threading.Event().wait(60)

def read_slowly(_):
    leave.set()
    left.wait(60)

threading.Thread(target=hang).start()
inside.wait(60)
linecache.checkcache = read_slowly
shutdown._abort()
"""


def test_exit_logs_the_whole_stack_of_a_thread_that_moves_on() -> None:
    ended = subprocess.run(
        [sys.executable, "-c", MOVING_THREAD], capture_output=True, text=True, timeout=90, check=False
    )
    assert "in hang\n" in ended.stderr.partition("exits although")[2]
