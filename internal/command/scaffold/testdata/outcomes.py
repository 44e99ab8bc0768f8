"""Prints the outcome that ./coup_client.py gives to each error code among the arguments."""
import json
import runpy
import sys
from typing import Any
from unittest.mock import Mock

import coup

protocol, codes = sys.argv[1], sys.argv[2:]


class Error(Exception):
    """Stands in for the errors of a driver."""


classes = {code: type("Error" + code, (Error,), {}) for code in codes}
driver = Mock(Error=Error)
driver.errors.lookup = classes.get
sys.modules.update({"pymysql": driver, "psycopg2": driver, "psycopg2.errors": driver.errors})
vars(coup).update(serve=Mock(), left=lambda: 1, request={})
client = runpy.run_path("coup_client.py")


def outcome(code: str, at_commit: bool) -> str:
    try:
        if protocol == "redis":
            server: Any = object.__new__(client["Basic"])
            server.send, server.line = Mock(), lambda: f"-{code} text".encode()
            server.write("k", 1)
        else:
            driver.connect.return_value = connection = Mock()
            server = client["Server"]("host", 1)
            failing = connection.commit if at_commit else connection.cursor().execute
            failing.side_effect = classes[code](int(code) if protocol == "mariadb" else code, "text")
            server.txn([["append", "k", 1]])
    except coup.Refused:
        return "refused"
    except coup.Impossible:
        return "impossible"
    except (Error, ConnectionError):
        return "unknown"
    return "ok"


print(json.dumps({code: [outcome(code, False), outcome(code, True)] for code in codes}))
