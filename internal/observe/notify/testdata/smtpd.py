"""Runs aiosmtpd on loopback until standard input ends. The argument is a file with a certificate and its key.

Prints the ports of a plain, a STARTTLS and a TLS server, and then each mail as Python parses it. All lines are JSON.
"""
import asyncio
import email.policy
import json
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult


class Printer:
    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        print(json.dumps({"from": envelope.mail_from, "to": envelope.rcpt_tos, "headers": dict(mail),
                          "text": mail.get_content().replace("\r\n", "\n")}), flush=True)
        return "250 OK"


def authenticate(server, session, envelope, mechanism, data):
    return AuthResult(success=(data.login, data.password) == (b"me@example.org", b"pass/word"), handled=False)


async def main():
    loop = asyncio.get_running_loop()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(sys.argv[1])

    async def listen(wrap=None, **options):
        server = await loop.create_server(lambda: SMTP(Printer(), hostname="localhost", **options), "127.0.0.1", 0, ssl=wrap)
        return server.sockets[0].getsockname()[1]

    login = {"authenticator": authenticate, "auth_required": True}
    print(json.dumps({
        "plain": await listen(),
        "starttls": await listen(tls_context=tls, require_starttls=True, auth_exclude_mechanism=["PLAIN"], **login),
        "tls": await listen(tls, auth_require_tls=False, **login),
    }), flush=True)
    await loop.run_in_executor(None, sys.stdin.read)


asyncio.run(main())
