import json

import pytest

from leasehold._app.outcomes import Outcomes


def test_a_tools_error_lacks_the_keys_of_its_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MAIL_API_KEY", "0123456789/abcdef")
    monkeypatch.setenv("MAIL_URL", "http://mail.example")
    monkeypatch.setenv("SORT_KEY", "mail")
    error = OSError("0123456789/abcdef at http://mail.example?k=0123456789%2Fabcdef")
    response = Outcomes("mail", False, "operation", 1).raised(error, cancelled=False)
    assert json.loads(bytes(response.body)) == {"error": "OSError: *** at http://mail.example?k=***"}
