"""A server that logs every secret that it knows, and keeps one in its data."""
import base64
import os
import socket
import sys

address, data, login = sys.argv[1:]
password = os.environ["STORE_PASSWORD"]
if login != "--password=planted-in-a-flag":
    sys.exit("wrong login")
print("settings:", dict(os.environ), login, open(".env").read(), base64.b64encode(password.encode()))
with open(data + "/server.log", "a") as log:
    print("the password is", password, file=log)
with open(data + "/users", "w") as users:
    users.write(password)
with socket.create_server((address, 5000)) as listener:
    while True:
        listener.accept()[0].close()
