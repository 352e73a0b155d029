// The applications that use the pools of node-pg and postgres.js. app_host.py describes their arguments and their output.
// usage: node node.js pg|postgres RATE USERS [ROLE SQL URL]...
const fs = require("fs");

const now = () => Number(process.hrtime.bigint()) / 1e9;

function tell(role, user, what, error = "") {
  fs.writeSync(1, `${role} ${user} ${now().toFixed(6)} ${what} ${String(error).replace(/\s+/g, " ")}\n`);
}

function openPg(connectionString) {
  const pool = new (require("pg").Pool)({ connectionString });
  pool.on("error", () => {}); // Without this handler, the end of an idle connection ends the program.
  return (sql, values) => pool.query(sql, values);
}

async function openPostgres(url) {
  const { default: postgres } = await import(require.resolve("postgres")); // It is an ES module, and import ignores NODE_PATH.
  const pool = postgres(url);
  return (sql, values) => pool.unsafe(sql, values, { prepare: true }); // Its template strings are prepared too.
}

async function askForever(role, user, users, period, phase, query, sql) {
  for (let number = user; ; number += users) {
    // A timer can expire up to 1 ms early.
    await new Promise((resolve) => setTimeout(resolve, 1 + 1000 * (period - ((now() - phase) % period))));
    tell(role, user, "begins");
    const answer = query(sql.replace("?", () => "$1"), sql.includes("?") ? [number] : []);
    await answer.then(() => tell(role, user, "served"), (error) => tell(role, user, "failed", error));
  }
}

async function main([driver, rate, users, ...words]) {
  while (words.length > 0) {
    const [role, sql, url] = words.splice(0, 3);
    const query = await { pg: openPg, postgres: openPostgres }[driver](url);
    const phase = Math.random();
    for (let user = 0; user < users; user++) askForever(role, user, Number(users), users / rate, phase + user / rate, query, sql);
  }
}

main(process.argv.slice(2));
