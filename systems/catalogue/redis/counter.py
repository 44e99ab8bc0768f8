"""A client for the workload counter that uses redis-py. With the argument "retry", the library resends a command whose
connection has broken."""
import sys

import redis  # type: ignore

import coup


class Counter:
    def __init__(self, host: str, port: int) -> None:
        retried = [redis.ConnectionError] if "retry" in sys.argv else []
        self.redis = redis.Redis(host, port, socket_timeout=5, retry_on_error=retried)  # type: ignore[call-overload]

    def close(self) -> None:
        self.redis.connection_pool.disconnect()

    def add(self, key: str, amount: int) -> None:
        self.redis.incrby(key, amount)

    def read(self, key: str) -> int:
        return int(self.redis.get(key) or 0)


coup.serve(Counter, redis.RedisError)
