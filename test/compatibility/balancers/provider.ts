// Responds with its name: after three seconds to `/slow`, and at once to any other path.

import { createServer } from "node:http";

const [name, port] = process.argv.slice(2);
createServer((request, response) => {
  request.resume();
  if (request.url !== "/slow") return void response.end(name);
  console.log("slow call");
  setTimeout(() => response.end(name), 3_000);
}).listen(Number(port), "127.0.0.1", () => console.log("listening"));
