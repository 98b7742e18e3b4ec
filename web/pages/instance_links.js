// Creates and revokes the links of an instance. The cluster does not store links, so there is no list of them.
import { canChange, isAdmin, post } from "../lib/api.js";
import { h, replace } from "../lib/dom.js";
import { timestamp } from "../lib/format.js";
import { codeBlock } from "../components/code.js";
import { confirmAction, field, form } from "../components/dialog.js";
import * as ui from "../components/widgets.js";

/** @typedef {import("../lib/view.js").View} View */

/** @param {View} view @param {number} id */
const revokeDialog = (view, id) =>
  confirmAction(view, {
    title: `Revoke the links of workflow #${id}?`,
    body: h("p", {}, "Every link that has been created for it stops working, also those that its function made."),
    label: "Revoke all links",
    danger: true,
    success: "Links revoked",
    action: () => post("links/revoke", JSON.stringify({ instance: id })),
  });

/** @param {View} view @param {number} id */
export function links(view, id) {
  if (!canChange()) return ui.card(null, ui.empty("key", "This login is read-only", "A link needs the role write."));
  const signal = h("input", { autocomplete: "off", placeholder: "Optional" });
  const ttl = h("input", { autocomplete: "off", placeholder: "Optional" });
  const created = h("div", { class: "stack created-link" });
  const submit = async () => {
    const body = JSON.stringify({ ttl: ttl.value.trim() || undefined, signal: signal.value.trim() || undefined });
    const { url, kind, expires_ms } = await post(`instances/${id}/links`, body);
    const lasts = kind === "signal" && !ttl.value.trim();
    const until = lasts ? "when the workflow ends" : `at ${timestamp(expires_ms).slice(0, 19)}`;
    replace(created, codeBlock(url, "text"), ui.muted(`This ${kind} link is shown only now, and expires ${until}.`));
  };
  const hint =
    "A link with a signal can only send that signal. One without reads the state, published values and streams.";
  const body = [field("Signal to send", signal, hint), field("Valid for", ttl), created];
  const revoke = isAdmin() && ui.button("Revoke links", null, () => revokeDialog(view, id), "danger small");
  return ui.card(
    "A link needs no token",
    h("div", { class: "padded" }, form({ body, label: "Create link", submit })),
    revoke,
  );
}
