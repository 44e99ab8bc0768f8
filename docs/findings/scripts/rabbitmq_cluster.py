"""A RabbitMQ cluster with quorum queues. It needs the packages rabbitmq-server and python3-pika."""
import re
from pathlib import Path

import sandbox

try:
    import pika
except ImportError as error:
    sandbox.missing_module(error, "python3-pika")

ADDRESSES = {"n1": "10.0.0.1", "n2": "10.0.0.2", "n3": "10.0.0.3"}
QUEUES = [f"queue-{number}" for number in range(10)]
MESSAGES = 10  # in each queue
NOT_FOUND = 404
START_TIME = 150  # seconds


def start_cluster(names: list[str]) -> tuple[dict[str, sandbox.Server], dict[str, sandbox.Disk]]:
    """Starts each node in its own network namespace and on its own disk."""
    sandbox.Network({name: ADDRESSES[name] for name in names}).create()
    disks = {name: sandbox.Disk(name, 256) for name in names}
    servers = {name: start(name, names, disks[name]) for name in names}
    for server in servers.values():
        wait_until_started(server)
    print(*re.findall(r"RabbitMQ \S+ on Erlang \S+", servers[names[0]].log())[:1])
    return servers, disks


def start(name: str, members: list[str], disk: sandbox.Disk) -> sandbox.Server:
    peers = [f"cluster_formation.classic_config.nodes.{number} = rabbit@{ADDRESSES[member]}"
             for number, member in enumerate(members, 1)]
    config = Path(f"{name}.conf").absolute()
    config.write_text("\n".join(
        ["loopback_users = none", "cluster_formation.peer_discovery_backend = classic_config", *peers, ""]))
    return sandbox.Server(
        name, "nsenter", f"--net=/run/netns/{name}",  # ip netns exec would keep the disks mounted in a private copy
        "env", f"HOME={Path.cwd()}", f"RABBITMQ_LOG_BASE={Path.cwd()}", f"RABBITMQ_MNESIA_BASE={disk.path}",
        f"RABBITMQ_CONFIG_FILE={config}", f"RABBITMQ_NODENAME=rabbit@{ADDRESSES[name]}", "RABBITMQ_USE_LONGNAME=true",
        "RABBITMQ_LOGS=-", "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-setcookie test",
        "RUNNING_UNDER_SYSTEMD=true",  # makes the start script exec the server, so that signals reach it
        "/usr/lib/rabbitmq/bin/rabbitmq-server")


def starts(server: sandbox.Server) -> bool:
    """Waits until the server has started or exited, and reports whether it has started."""
    sandbox.wait_for(f"{server.name} to start",
                     lambda: "Server startup complete" in server.log() or server.process.poll() is not None, START_TIME)
    return server.process.poll() is None


def wait_until_started(server: sandbox.Server) -> None:
    if not starts(server):
        raise sandbox.SetupError(f"{server.name} exited")


def connect(name: str) -> pika.BlockingConnection:
    return pika.BlockingConnection(pika.ConnectionParameters(ADDRESSES[name]))


def fill_queues(name: str) -> None:
    with connect(name) as connection:
        channel = connection.channel()
        channel.confirm_delivery()  # basic_publish now waits, and raises an error unless the message is confirmed
        for queue in QUEUES:
            channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "quorum"})
            for _ in range(MESSAGES):
                channel.basic_publish("", queue, b"message", pika.BasicProperties(delivery_mode=2), mandatory=True)


def queue_lengths(name: str) -> dict[str, int]:
    """Returns the number of messages in each queue that exists."""
    lengths = {}
    with connect(name) as connection:
        for queue in QUEUES:
            try:
                lengths[queue] = connection.channel().queue_declare(queue, passive=True).method.message_count
            except pika.exceptions.ChannelClosedByBroker as error:
                if error.reply_code != NOT_FOUND or "no queue" not in error.reply_text:
                    raise
    return lengths
