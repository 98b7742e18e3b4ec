"""The SDK's HTTP reader against http.client."""

import http.client
import io

import clusterd
import pytest
from clusterd.connection import HEAD_BYTES, Response

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"
WHOLE = [
    OK + b"content-LENGTH:  5 \r\n\r\nhello",
    OK + b"Content-Length: 0\r\n\r\n",
    OK + b"Connection: Close\r\nContent-Length: 2\r\n\r\nhi",
    OK + b"\r\nuntil the end",
    b"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nhi",
    b"HTTP/1.1 503 Service Unavailable\nContent-Length: 4\n\n\r\n\r\n",
    b"HTTP/1.1 204 No Content\r\n\r\n",
    b"HTTP/1.1 100 Continue\r\n\r\n" + OK + b"Content-Length: 2\r\n\r\nhi",
    CHUNKED + b"2\r\n\r\n\r\nA;name=value\r\n0123456789\r\n0\r\nTrailer: yes\r\n\r\n",
]


class Socket:
    """Delivers its bytes in pieces of one size."""

    def __init__(self, data, piece):
        self.data, self.piece = io.BytesIO(data), piece

    def recv(self, limit):
        return self.data.read(min(limit, self.piece))

    def makefile(self, mode):
        return self.data


@pytest.mark.parametrize("piece", [1, 3, 1000])
@pytest.mark.parametrize("data", WHOLE)
def test_a_response_is_read_as_by_the_standard_library(data, piece):
    expected = http.client.HTTPResponse(Socket(data, piece))
    expected.begin()
    found = Response(Socket(data, piece).recv, "GET")
    assert (found.status, found.read()) == (expected.status, expected.read())
    assert found.frees_connection == (not expected.will_close)


@pytest.mark.parametrize("data", [WHOLE[0], WHOLE[-1]])
def test_a_response_that_is_cut_anywhere_is_an_error(data):
    for size in range(len(data)):
        with pytest.raises(ConnectionError):
            Response(Socket(data[:size], 1000).recv, "GET").read()


@pytest.mark.parametrize("data", [b"SSH-2.0\r\n\r\n", CHUNKED + b"-1\r\n", OK + b"Long: " + b"x" * 2 * HEAD_BYTES],
                         ids=["status", "chunk", "head"])
def test_a_malformed_response_is_an_error(data):
    with pytest.raises(ConnectionError):
        Response(Socket(data, 1 << 16).recv, "GET").read()


def test_bytes_after_the_body_prevent_reuse():
    response = Response(Socket(WHOLE[0] + b"more", 1000).recv, "GET")
    assert response.read() == b"hello" and not response.frees_connection


def test_a_url_with_a_password_is_refused():
    with pytest.raises(ValueError, match="^the URL of 127.0.0.1 has a user name"):
        clusterd.Client("http://user:secret@127.0.0.1:1", "token")
