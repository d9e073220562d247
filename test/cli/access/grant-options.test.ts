import { expect, test } from "vitest";
import { admin } from "../../guarantees/world.ts";
import { rollcall } from "../commands.ts";
import { servedMember } from "../served-member.ts";

test.for([
  ["tokens add shop", "tokens change shop"],
  ["anonymous set --networks 10.0.0.0/8", "anonymous set"],
])("new grants after %s do not silently lose their namespace", async ([first, change]) => {
  const { url } = await servedMember({ tokens: [admin] });
  const run = (line: string) => rollcall(...line.split(" "), "-s", url, "--token", "admin");
  expect((await run(`${first} -n staging --write services`)).status).toBe(0);
  expect(await run(`${change} --write services:shop-`)).toMatchObject({
    status: 4,
    noted: expect.stringContaining("--namespace staging"),
  });
  for (const grants of [
    "-n staging --write services:shop-",
    "--read staging/services --write services",
    "--write services:shop-",
  ])
    expect((await run(`${change} ${grants}`)).status).toBe(0);
});
