"""The built-in register as a model in Python, to measure what a script costs."""

from typing import Any

from partita import Model, Op, Refused, serve


class Register(Model):
    read_only = ("read",)

    def step(self, state: int | None, op: Op) -> Any:
        if op.f == "read":
            op.expect(state)
            return state
        if op.f == "write":
            return op.value
        expected, new = op.value
        if state != expected:
            raise Refused(f"it holds {state}")
        return new


if __name__ == "__main__":
    serve(Register())
