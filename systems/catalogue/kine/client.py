"""Asks kine for coup. Changes are transactions as Kubernetes has them, which name the revision that they replace."""
import socket
import sys

import coup
import grpc
from etcd3 import etcdrpc as etcd

PUT = "--put" in sys.argv  # writes are puts, which name none


class Server:
    def __init__(self, host, port):
        socket.create_connection((host, port), coup.left()).close()  # where nobody listens, gRPC would go on trying
        self.channel = grpc.insecure_channel(f"{host}:{port}", [("grpc.enable_retries", 0)])
        self.store = etcd.KVStub(self.channel)

    def close(self):
        self.channel.close()

    def get(self, key):
        """Returns the value and its revision; None and 0 where there is none."""
        found = self.store.Range(etcd.RangeRequest(key=key.encode()), timeout=coup.left()).kvs
        return (int(found[0].value), found[0].mod_revision) if found else (None, 0)

    def replace(self, key, revision, value):
        """Reports whether the key still had that revision."""
        name = key.encode()
        compare = etcd.Compare(key=name, target=etcd.Compare.MOD, result=etcd.Compare.EQUAL, mod_revision=revision)
        put = etcd.RequestOp(request_put=etcd.PutRequest(key=name, value=str(value).encode()))
        read = etcd.RequestOp(request_range=etcd.RangeRequest(key=name))
        change = etcd.TxnRequest(compare=[compare], success=[put], failure=[read])
        return self.store.Txn(change, timeout=coup.left()).succeeded

    def compact(self) -> None:
        """Discards old revisions, which these clients never read."""
        latest = self.store.Range(etcd.RangeRequest(key=b"compact"), timeout=coup.left()).header.revision
        self.store.Compact(etcd.CompactionRequest(revision=latest), timeout=coup.left())

    def read(self, key):
        return self.get(key)[0]

    def write(self, key, value):
        if PUT:
            self.store.Put(etcd.PutRequest(key=key.encode(), value=str(value).encode()), timeout=coup.left())
            return
        while not self.replace(key, self.get(key)[1], value):
            pass

    def cas(self, key, old, new):
        found, revision = self.get(key)
        if found == old and not self.replace(key, revision, new):
            raise coup.Refused("changed meanwhile")
        return found == old


coup.serve(Server, grpc.RpcError)
