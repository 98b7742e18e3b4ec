// The loop of the drivers in JavaScript. clients.py describes the requests and replies.

/** `handle` gets the words of a request, and returns the seconds and the output of the call. */
export async function serve(handle) {
  let received = "";
  for await (const part of process.stdin.setEncoding("utf8")) {
    received += part;
    if (!part.endsWith("\0")) continue;
    const words = received.slice(0, -1).split("\x1f");
    received = "";
    const reply = await handle(...words).catch((error) => ({ failed: 1, seconds: 0, output: String(error) }));
    const { failed = 0, seconds, output } = reply;
    process.stdout.write(`${failed} ${seconds} 0 0 ${Buffer.byteLength(output)}\n${output}`);
  }
}
