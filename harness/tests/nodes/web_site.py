"""With an address, a site with sessions. Without, a script that calls it and knows how each call must end."""

import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

LIST = "<html><title>Orders</title><p class=error></p><ul><li>7</li><li> 007 </li></html>"
PAGES = {"/list": LIST, "/broken": "<html><title>Server error</title></html>", "/lamp": "lamp is sold out", "/number": "5"}
PAGES["/empty"] = "<html><title>Pending orders</title><ul></ul></html>"
PAGES["/sorry"] = "<html><title>Orders</title>Back soon</html>"
PAGES["/menu"] = "<html><title>Orders</title><li>Home</li>Back soon</html>"
TOKEN = "XSRF-TOKEN=new%3D"
CALLS = [
    ("cookies", "k", None, "ok", [TOKEN, "session=client-0"]),
    ("inner", "k", None, "ok", [TOKEN, "inner=1", "session=client-0"]),
    ("form", "x y/z", {"user": {"Id": 7}, "items": [0, "&ä"]}, "ok", ["/echo/7/x%20y/z", "a%20b=%26%C3%A4%21"]),
    ("form", "k", {"user": {}}, "fail", None),
    ("spelt", "x/y", "b c", "ok", ["/echo/x%2Fy", "a=b%20c"]),
    ("json", "k", {"a": "b"}, "ok", ["/echo/", '{"a": "b"}']),
    ("page", "list", None, "ok", LIST),
    ("all", "empty", None, "ok", []),
    ("first", "list", None, "ok", 7),
    ("all", "list", None, "ok", [7, "007"]),
    ("post", "lamp", "lamp", "fail", None),
    ("buy", "thanks", None, "ok", None),
    # After a 401, which `[client] fail` lists, the same client logs in again.
    ("post", "expire", None, "ok", None),
    ("cookies", "k", None, "ok", [TOKEN, "session=client-0"]),
    # A redirect to the login is no success. The next client has cookies of its own.
    ("post", "expire", None, "ok", None),
    ("post", "thanks", None, "info", None),
    ("cookies", "k", None, "ok", [TOKEN, "session=client-1"]),
    ("buy", "cart", None, "info", None),
    ("post", "list", None, "info", None),
    ("page", "broken", None, "info", None),
    ("all", "broken", None, "info", None),
    ("all", "sorry", None, "info", None),
    ("all", "menu", None, "info", None),
    ("first", "menu", None, "info", None),
    ("all", "half", None, "info", None),
    ("all", "cut", None, "info", None),
    ("page", "number", None, "ok", 5),
    ("page", "list", None, "info", None),
]
sessions, logins = set(), []


class Site(BaseHTTPRequestHandler):
    def answer(self, status, body="", *headers):
        length = [] if self.path == "/cut" else [f"Content-Length: {len(body)}"]
        self.wfile.write("\r\n".join([f"HTTP/1.0 {status} X", *length, *headers, "", body]).encode())

    def log_in(self, form, cookies):
        if self.command == "GET" and not cookies and "Authorization" not in self.headers:
            first = [f"Set-Cookie: {name}=old; Path=/" for name in ("XSRF-TOKEN", "a", "b")]
            return self.answer(200, '<form><input value="0+1"></form>', *first)
        if (form.get("hidden"), form.get("word"), self.headers["X-Token"]) != ("0+1", "a&b", "old"):
            return self.answer(200, "<form>Once more</form>")
        sessions.add(f"session={form['user']}")
        logins.append(form["user"])
        everywhere = [f"session={form['user']}; Secure", TOKEN, "a=; Max-Age=0", "b=x; expires=Thu, 01-Jan-1970 00:00:01 GMT"]
        cookies = [f"{it}; path=/" for it in everywhere] + ["inner=1; Path=/inner", "near=1; Path=/cook", "here=1"]
        self.answer(302, "", "Location: /", "Bearer: b", *(f"Set-Cookie: {it}" for it in cookies))

    def do_GET(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()
        cookies = sorted(filter(None, self.headers.get("Cookie", "").split("; ")))
        if self.path == "/login/":
            self.log_in(dict(parse_qsl(body)) if "form" in self.headers["Content-Type"] else {}, cookies)
        elif self.path == "/sticky":
            self.answer(200, '"same replica"' if cookies else '"any replica"', "Set-Cookie: replica=1")
        elif self.path == "/half":
            self.answer(500, PAGES["/empty"])
        elif sessions.isdisjoint(cookies):
            self.answer(401 if self.command == "GET" else 302, "", f"Location: /login/?next={self.path}")
        elif (self.headers["X-Token"], self.headers["Authorization"]) != ("new=", "Bearer b"):
            self.answer(403)
        elif self.path in PAGES or self.path == "/cut":
            self.answer(200, PAGES.get(self.path, LIST[:-20]))
        elif self.path.startswith("/echo/"):
            self.answer(200, json.dumps([self.path, body]))
        elif self.command == "GET":
            self.answer(200, json.dumps(logins if self.path == "/logins" else cookies))
        else:
            if self.path == "/expire":
                sessions.clear()
            self.answer(302, "", f"Location: http://{self.headers['Host']}{self.path}/1")

    do_POST = do_GET


if sys.argv[1:]:
    ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Site).serve_forever()

import partita


class Visit(partita.Workload, partita.Check):
    object, functions, calls = "site", sorted({"logins", *(it[0] for it in CALLS)}), iter(CALLS)

    def generate(self, random, process):
        return partita.Op(*next(self.calls, CALLS[0])[:3])

    def final(self):
        return [partita.Op("logins")]

    def check(self, history, report):
        if len(history) <= len(CALLS):
            return report.not_exercised("Calls are left.")
        for op, call in zip(history, CALLS):
            if (op.outcome, op.result if op.is_ok else None) != call[3:]:
                report.anomaly("surprise", f"{op} ended {op.outcome}, not as {call}", [op])
        if history[-1].result[:3] != ["client-0", "client-0", "client-1"]:
            report.anomaly("surprise", str(history[-1]), history[-1:])


partita.serve(Visit())
