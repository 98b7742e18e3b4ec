// Shown instead of any page while the browser has no valid token.
import { logIn } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { capitalize } from "../lib/format.js";
import { field, form } from "../components/dialog.js";
import { command, notice } from "../components/widgets.js";

/** @param {string | undefined} problem Why the last login failed or ended. @param {() => void} onLogin */
export function loginPage(problem, onLogin) {
  document.title = "Log in · clusterd";
  const input = h("input", { required: true, autocomplete: "off", spellcheck: "false" });
  const submit = async () => {
    await logIn(input.value.trim().replace(/^.*#code=/, ""));
    onLogin();
  };
  const hint = "If the node is on another computer, run the command there. Its link works once, within a minute.";
  return h(
    "main",
    { class: "login" },
    h("div", { class: "brand" }, h("img", { src: "icon.svg", alt: "" }), "clusterd"),
    h(
      "section",
      { class: "card padded stack" },
      h("h1", {}, "Log in"),
      problem && notice("bad", "You are not logged in", capitalize(problem)),
      h("p", {}, "Run this command. It logs in this browser, and this page then continues by itself."),
      command("clusterctl ui"),
      h("hr"),
      form({ body: field("Or paste a login link", input, hint), label: "Log in", submit }),
    ),
  );
}
