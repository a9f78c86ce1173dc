"""Only mypy reads this. It reports an ignore that is not needed, so each one asserts an error."""

from typing import assert_type

from shared import mail, pay

import leasehold


async def double(run: leasehold.Run, number: int) -> int:
    assert_type(await pay("ann"), str)
    assert_type(mail("ann"), str)
    assert_type(await pay.__wrapped__("ann"), str)
    assert_type(await run.call("a", mail, to="ann"), str)
    assert_type(await run.call("b", "crm.note", {}, result=int), int)
    assert_type(await run.do("c", len, "text"), int)
    assert_type(await run.all(pay("ann"), await run.start(pay("bob"))), list[str])
    assert_type(await run.child("d", double, 1), int)
    await run.first("e", pay("ann"), run.sleep("f", 1))
    await pay(1)  # type: ignore[arg-type]
    await pay.options(approval=True)(too="ann")  # type: ignore[call-arg]
    return 2 * number
