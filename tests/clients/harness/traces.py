"""Receives OpenTelemetry traces, and decodes them with the official definitions."""

import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.resource.v1.resource_pb2 import Resource
from opentelemetry.proto.trace.v1.trace_pb2 import Span


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        assert (self.path, self.headers["content-type"]) == ("/v1/traces", "application/x-protobuf")
        body = self.rfile.read(int(self.headers["content-length"]))
        request = ExportTraceServiceRequest.FromString(body)
        request.DiscardUnknownFields()
        assert request.ByteSize() == len(body), "a field has a wrong number or type"
        for process in request.resource_spans:
            service = attributes(process.resource)["service.name"]
            self.server.spans += [(service, span) for scope in process.scope_spans for span in scope.spans]
        self.send_response(200)
        self.end_headers()


@contextmanager
def receiving(tls: ssl.SSLContext | None = None) -> Iterator[HTTPServer]:
    """Runs an HTTP server that receives traces. Its list `spans` collects (service name, span) pairs."""
    with HTTPServer(("127.0.0.1", 0), Handler) as receiver:
        receiver.socket = tls.wrap_socket(receiver.socket, server_side=True) if tls else receiver.socket
        receiver.spans, receiver.address = [], f"127.0.0.1:{receiver.server_port}"
        threading.Thread(target=receiver.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield receiver
        finally:
            receiver.shutdown()


def attributes(holder: Resource | Span) -> dict:
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in holder.attributes}
