// Shows the message sequence diagram, which is embedded as SVG.

function messagesView() {
  const picture = document.querySelector("#messages > svg");
  if (!picture) return null;
  return make("section", { "aria-labelledby": "messages-title" },
    make("h2", { id: "messages-title" }, "Messages"),
    make("p", { class: "small soft" }, "The messages before the violation, or else the last ones. Time runs downwards. Green: leader; yellow: candidate; dotted: down or paused. A broken arrow is a lost message. The list below has the full messages by number."),
    make("div", { class: "messages", tabindex: 0, role: "region", "aria-label": "Message sequence diagram" }, picture));
}

/** Scrolls to what matters: where the violation is, or else where the lanes end. */
function showEnd(view) {
  const box = view.querySelector(".messages");
  const marks = box.querySelectorAll(".label");
  const found = box.querySelectorAll(".violation");
  const last = (found.length ? found : marks)[(found.length || marks.length) - 1];
  if (!last) return;
  box.scrollTop += last.getBoundingClientRect().bottom - box.getBoundingClientRect().bottom + 60;
  // On a phone the lanes are wider than the box.
  box.scrollLeft += Math.max(0, last.getBoundingClientRect().right - box.getBoundingClientRect().right + 20);
}
