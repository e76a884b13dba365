// Adds a button to each text that is meant to be copied. A page whose script may not run thus has no dead buttons.

for (const text of document.querySelectorAll(".copied pre")) {
  const button = document.createElement("button");
  button.textContent = "Copy";
  button.addEventListener("click", async () => {
    getSelection()?.selectAllChildren(text);
    try {
      await navigator.clipboard.writeText(text.textContent ?? "");
      button.textContent = "Copied";
    } catch {
      // A file that was opened from disk may have no access to the clipboard, but the text is selected.
      button.textContent = document.execCommand("copy") ? "Copied" : "Press Ctrl+C";
    }
    setTimeout(() => { button.textContent = "Copy"; }, 1500);
  });
  text.after(button);
}
