// Shows the linearizations of a valid history, which are embedded as images.

function ordersView() {
  const pictures = [...document.querySelectorAll("#orders > img")];
  if (pictures.length === 0) return null;
  return make("section", { "aria-labelledby": "orders-title" },
    make("h2", { id: "orders-title" }, "Why this is linearizable"),
    make("p", { class: "small soft" }, "Time runs to the right. If each operation took effect where its number is, every client saw correct results."),
    pictures.map((picture) => make("div", { class: "messages", tabindex: 0, role: "region", "aria-label": picture.alt }, picture)));
}
