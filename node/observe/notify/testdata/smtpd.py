"""Runs aiosmtpd on loopback until standard input ends. The argument is a file with a certificate and its key.

Prints the ports of its servers by name, and then each mail as Python parses it. All lines are JSON.
"""
import asyncio
import email.policy
import hmac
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


class BrokenCram(Printer):
    """Offers CRAM-MD5, but has only hashed passwords, with which that cannot work."""

    async def auth_CRAM__MD5(self, server, args):
        await server.challenge_auth("<1@localhost>")
        return AuthResult(success=False, handled=False)


class Cram(Printer):
    async def auth_CRAM__MD5(self, server, args):
        reply = await server.challenge_auth("<1@localhost>")
        digest = hmac.new(b"pass/word", b"<1@localhost>", "md5").hexdigest()
        return AuthResult(success=reply.decode() == "me@example.org " + digest, handled=False)


class CramAndNtlm(Cram):
    async def auth_NTLM(self, server, args):
        return AuthResult(success=False, handled=False)


def authenticate(server, session, envelope, mechanism, data):
    return AuthResult(success=(data.login, data.password) == (b"me@example.org", b"pass/word"), handled=False)


async def main():
    loop = asyncio.get_running_loop()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(sys.argv[1])

    async def listen(wrap=None, handler=Printer, **options):
        server = await loop.create_server(lambda: SMTP(handler(), hostname="localhost", **options), "127.0.0.1", 0, ssl=wrap)
        return server.sockets[0].getsockname()[1]

    login = {"authenticator": authenticate, "auth_required": True}
    print(json.dumps({
        "plain": await listen(),
        "starttls": await listen(tls_context=tls, require_starttls=True, auth_exclude_mechanism=["PLAIN"], **login),
        "tls": await listen(tls, auth_require_tls=False, **login),
        "broken cram": await listen(tls, BrokenCram, auth_require_tls=False, **login),
        "broken plain": await listen(tls, Cram, auth_require_tls=False, auth_required=True),
        "cram and ntlm": await listen(tls, CramAndNtlm, auth_require_tls=False, auth_required=True),
        "only cram": await listen(tls, Cram, auth_require_tls=False, auth_exclude_mechanism=["PLAIN", "LOGIN"], **login),
    }), flush=True)
    await loop.run_in_executor(None, sys.stdin.read)


asyncio.run(main())
