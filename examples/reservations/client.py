"""A client program for the store of package reservations. box-office.toml starts it."""
import coup


class BoxOffice(coup.Connection):
    lasts = 0  # the store closes a connection after each request

    def post(self, path: str) -> int:
        self.send(f"POST {path} HTTP/1.0\r\n\r\n".encode())
        while self.line():  # the status and the headers
            pass
        return int(self.line())

    def reserve(self, show: str, seats: int) -> int:
        return self.post(f"/reserve/{show}?seats={seats}")

    def available(self, show: str) -> int:
        return self.post(f"/available/{show}")


coup.serve(BoxOffice)
