"""What the shop promises: every order that it accepts is charged exactly once. docs/systems/scripts.md has more promises."""

import partita

# Clients call `order` with a new key each time. In the end, `charges` must list those keys.
promises = partita.Promises(
    "shop",
    partita.AtLeastOnce("order", read="charges"),
    partita.AtMostOnce("order", read="charges"),
)

if __name__ == "__main__":
    partita.serve(promises)
