"""Gives each client the interface of the blocking one, so that one list of scenarios tests all.

A driver only renames and passes on. It never retries, and it decides nothing.
"""
import asyncio
import base64
import inspect
import itertools
import json
import re
import ssl
import subprocess
import threading
import types
from concurrent.futures import Future

from support import cairn


def _python_options(tls=None, **options):
    if tls:
        options["tls"] = ssl.create_default_context(cafile=tls["ca"])
        if "cert" in tls:
            options["tls"].load_cert_chain(tls["cert"], tls["key"])
    return options


class BlockingDriver:
    def connect(self, urls, **options):
        return cairn.Client(urls, **_python_options(**options))

    def close(self):
        pass


class Handle:
    """An object of a client that lives in an event loop or in another process."""

    def __init__(self, driver, target):
        self.driver, self.target = driver, target

    def __getattr__(self, name):
        return self.driver.member(self.target, name)

    def __iter__(self):
        iterator = self.driver.iterator(self)
        while True:
            try:
                yield self.driver.advance(iterator)
            except StopAsyncIteration:
                return

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class AsyncioDriver:
    def __init__(self):
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    def connect(self, urls, **options):
        return Handle(self, cairn.AsyncClient(urls, **_python_options(**options)))

    def close(self):
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.run_until_complete(self.loop.shutdown_asyncgens())
        self.loop.close()

    def member(self, target, name):
        found = getattr(target, name)
        if name == "transact":
            return lambda function, **options: self._call(
                found, lambda t: asyncio.to_thread(function, Handle(self, t)), **options)
        if callable(found):
            return lambda *arguments, **options: self._call(found, *arguments, **options)
        return found

    def iterator(self, handle):
        return aiter(handle.target)

    def advance(self, iterator):
        return self._call(anext, iterator)

    def _call(self, function, *arguments, **options):
        async def call():
            result = function(*arguments, **{
                name: each.target if isinstance(each, Handle) else each
                for name, each in options.items()})
            return await result if inspect.isawaitable(result) else result
        result = asyncio.run_coroutine_threadsafe(call(), self.loop).result()
        is_object = type(result).__name__.startswith("Async") or inspect.isasyncgen(result)
        return Handle(self, result) if is_object else result


def _camel(name):
    return re.sub(r"_(\w)", lambda found: found[1].upper(), name)


class NodeDriver:
    """Talks to bridge.mjs in lines of JSON. The script runs where the package is installed."""
    OPTIONS_POSITION = {"list": 1, "watch": 1, "add": 2}

    def __init__(self, script):
        self.process = subprocess.Popen(["node", script], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        self.numbers = itertools.count(1)
        self.pending, self.functions, self.raised = {}, {}, {}
        self.writing = threading.Lock()
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def connect(self, urls, timeout=None, attempt_timeout=None, **options):
        options.update(timeout_ms=timeout and timeout * 1000,
                       attempt_timeout_ms=attempt_timeout and attempt_timeout * 1000)
        return self._call(0, "connect", urls, **options)

    def close(self):
        """Node must end by itself: a closed client leaves no timer and no request behind."""
        self.process.stdin.close()
        try:
            assert self.process.wait(60) == 0
        finally:
            self.process.kill()
            self.reader.join()
            self.process.stdout.close()

    def member(self, target, name):
        found = self._ask(target=target, name=_camel(name))
        if found is not callable:
            return found
        return lambda *arguments, **options: self._call(target, name, *arguments, **options)

    def iterator(self, handle):
        return self._call(0, "iterate", handle)

    def advance(self, iterator):
        step = iterator.next()
        if step.done:
            raise StopAsyncIteration
        return step.value

    def _call(self, target, name, *arguments, **options):
        if name == "txn":
            arguments = [{part: options.pop(part) for part in ("when", "then", "otherwise")
                          if part in options}]
        if options:
            missing = self.OPTIONS_POSITION.get(name, 0) - len(arguments)
            arguments = [*arguments, *[None] * missing, options]
        result = self._ask(target=target, name=_camel(name), arguments=self._encode(arguments))
        if name == "count":
            result, answer = cairn.Count(result.count), result
            result.filtered = answer.filtered
        return result

    def _send(self, **message):
        with self.writing:
            print(json.dumps(message), file=self.process.stdin, flush=True)

    def _ask(self, **message):
        number = next(self.numbers)
        answer = self.pending[number] = Future()
        self._send(id=number, **message)
        reply = answer.result()
        if not (error := reply.get("error")):
            return self._decode(reply["result"])
        if "raised" in error:
            raise self.raised.pop(error["raised"])
        if hasattr(cairn, error["name"]):
            raise getattr(cairn, error["name"])(error["message"], error["problem"])
        raise (TypeError if error["name"] == "TypeError" else RuntimeError)(error["message"])

    def _read(self):
        for line in self.process.stdout:
            message = json.loads(line)
            if "function" in message:
                threading.Thread(target=self._call_back, args=(message,), daemon=True).start()
            else:
                self.pending.pop(message["id"]).set_result(message)
        for answer in self.pending.values():
            answer.set_exception(RuntimeError("Node has ended"))

    def _call_back(self, message):
        try:
            result = self.functions[message["function"]](self._decode(message["argument"]))
            self._send(returns=message["id"], result=self._encode(result))
        except Exception as error:
            self.raised[message["id"]] = error
            self._send(returns=message["id"], raised=True)

    def _encode(self, value):
        if isinstance(value, Handle):
            return {"$handle": value.target}
        if isinstance(value, bytes):
            return {"$bytes": base64.b64encode(value).decode()}
        if isinstance(value, int) and abs(value) >= 2 ** 53:
            return {"$bigint": str(value)}
        if callable(value):
            self.functions[number := next(self.numbers)] = value
            return {"$function": number}
        if isinstance(value, types.SimpleNamespace):
            value = vars(value)
        if isinstance(value, dict):
            return {_camel(name): self._encode(each) for name, each in value.items()}
        return list(map(self._encode, value)) if isinstance(value, (list, tuple)) else value

    def _decode(self, value):
        match value:
            case {"$method": _}:
                return callable
            case {"$handle": number}:
                return Handle(self, number)
            case {"$bytes": text}:
                return base64.b64decode(text)
            case {"$bigint": text}:
                return int(text)
            case {"$map": entries}:
                return {key: self._decode(each) for key, each in entries}
            case dict():
                return types.SimpleNamespace(**{
                    re.sub("[A-Z]", r"_\g<0>", name).lower(): self._decode(each)
                    for name, each in value.items()})
            case list():
                return list(map(self._decode, value))
        return value
