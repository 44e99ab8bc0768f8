"""The client for main.go and sqlite.py."""
import coup


class Registers(coup.Connection):
    def read(self, key: str) -> int | None:
        self.send(f"{key}\n".encode())
        value = self.line()
        return int(value) if value else None

    def write(self, key: str, value: int) -> None:
        self.send(f"{key} {value}\n".encode())
        self.line()


coup.serve(Registers)
