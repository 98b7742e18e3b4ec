// The page of the chat agent. It has no token: it reads the stream "chat" through a link, and finds in that stream the links
// that stop the agent and approve its request. It keeps the chunks that it has, and resumes after the last on a reload.
/* global document, EventSource, window */
const element = (id) => document.getElementById(id);

let chat = JSON.parse(sessionStorage.getItem("chat")) ?? { link: "", chunks: [], status: "" };
let source;

/** A string chunk is a token, and an object has links. All text is assigned as text, never as HTML. */
function render() {
  const attempts = new Map(chat.chunks.map(({ ref, attempt }) => [ref, attempt]));
  // A step that was repeated replaces the tokens of its earlier attempts.
  const values = chat.chunks.filter(({ ref, attempt }) => attempt === attempts.get(ref)).map(({ value }) => value);
  const controls = Object.assign({}, ...values.filter((value) => typeof value === "object"));
  const isRunning = chat.status === "running";
  element("answer").textContent = values.filter((value) => typeof value === "string").join("");
  element("request").textContent = controls.text ?? "";
  element("status").textContent = chat.status;
  element("send").disabled = isRunning;
  element("stop").hidden = !isRunning || !controls.stop;
  element("approval").hidden = !isRunning || !controls.approve || "approved" in controls;
  element("stop").onclick = () => post(controls.stop, null).catch(showError);
  element("approve").onclick = () => post(controls.approve, true).catch(showError);
  element("decline").onclick = () => post(controls.approve, false).catch(showError);
}

function showError(error) {
  element("status").textContent = error.message;
  element("send").disabled = false;
}

async function call(url, options) {
  const response = await fetch(url, options);
  if (!response.ok) throw new Error(`the request failed with status ${response.status}`);
  return response.json();
}

function post(url, value) {
  return call(url, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(value) });
}

function finish(status) {
  chat.status = status;
  render();
}

/** After a broken connection, EventSource resumes by itself with Last-Event-ID. */
function follow() {
  source?.close();
  source = new EventSource(`${chat.link}/streams/chat?after=${chat.chunks.at(-1)?.position ?? 0}`);
  source.onmessage = ({ data }) => {
    chat.chunks.push(JSON.parse(data));
    render();
  };
  source.addEventListener("end", () => {
    source.close();
    call(chat.link).then(
      ({ state, result }) => finish(result ?? state),
      (error) => finish(error.message),
    );
  });
  // Leaving the page also closes the source, so the chat still counts as running.
  source.onerror = () => {
    if (source.readyState === EventSource.CLOSED)
      showError(new Error("the link has expired, or --http-origins lacks this page"));
  };
}

element("ask").onsubmit = async (event) => {
  event.preventDefault();
  element("send").disabled = true;
  try {
    const { link } = await post("chats", { question: element("question").value });
    chat = { link, chunks: [], status: "running" };
    render();
    follow();
  } catch (error) {
    finish(error.message);
  }
};

window.onpagehide = () => sessionStorage.setItem("chat", JSON.stringify(chat));
render();
if (chat.status === "running") follow();
