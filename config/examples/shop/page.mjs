// The shop's pages. Their style is inline, so that a page view is one request to one server.
import { readFileSync } from "node:fs";

const style = readFileSync(new URL("style.css", import.meta.url), "utf8");

// Each drawing is the path of an SVG of 48 by 48.
export const products = {
  mug: {
    name: "Mug",
    price: 12,
    drawing: "M9 18h24v15a8 8 0 0 1-8 8h-8a8 8 0 0 1-8-8zM33 22h3a5 5 0 0 1 0 11h-3M16 7v5M26 7v5",
  },
  lamp: {
    name: "Lamp",
    price: 45,
    drawing: "M17 7h14l7 18H10zM24 25v16M15 41h18M32 25v6",
  },
  notebook: {
    name: "Notebook",
    price: 8,
    drawing: "M13 7h24v34H13zM9 14h7M9 24h7M9 34h7M22 16h9M22 22h9",
  },
  plant: {
    name: "Plant",
    price: 19,
    drawing:
      "M14 28h20l-3 13H17zM24 28v-8M24 20c0-8 5-12 13-12 0 8-5 12-13 12M24 23c0-7-5-10-12-10 0 7 5 10 12 10",
  },
};

const notices = new Map([
  ["refused", "That did not work. Use any short name, and the password “secret”."],
  ["alone", "You are logged out in all other browsers."],
  ["incomplete", "That logout may have missed a server. Repeat it when all servers are back."],
]);

const escaped = (text) => String(text).replace(/[&<>"']/g, (each) => `&#${each.charCodeAt(0)};`);
const badge = (server) => `<b class="server" data-name="${escaped(server)}">${escaped(server)}</b>`;

function productCard([id, { name, price, drawing }]) {
  return `<form class="card product" method="post" action="/cart/${id}">
    <svg viewBox="0 0 48 48" aria-hidden="true"><path d="${drawing}"/></svg>
    <p class="row"><b>${name}</b> <span>$${price}</span></p>
    <button aria-label="Add ${name} to cart">Add to cart</button>
  </form>`;
}

function account({ user, loginServer }) {
  if (user === undefined) {
    return `<h2>Log in</h2>
    <form method="post" action="/login">
      <label>Name <input name="username" value="ada" maxlength="40" required></label>
      <label>Password <input name="password" type="password" value="secret" required></label>
      <button class="primary">Log in</button>
    </form>`;
  }
  return `<h2>Hello, ${escaped(user)}</h2>
    <p class="quiet">You logged in on server ${badge(loginServer)} · <a href="/devices">My devices</a></p>
    <form method="post" action="/logout">
      <button>Log out</button>
      <button formaction="/logout-others">Log out other browsers</button>
    </form>`;
}

function cartList(cart) {
  const lines = Object.entries(cart).map(([id, line]) => ({ ...products[id], ...line }));
  if (lines.length === 0) return `<p class="quiet">Your cart is empty.</p>`;
  const rows = lines.map(
    ({ name, price, count, server }) => `<li class="row">
      <span>${count} × ${name} <small class="quiet">saved on ${badge(server)}</small></span>
      <span>$${count * price}</span>
    </li>`,
  );
  const total = lines.reduce((sum, { price, count }) => sum + price * count, 0);
  return `<ul>${rows.join("")}</ul><p class="row total"><b>Total</b> <b>$${total}</b></p>`;
}

const head = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>The sessioncast shop</title>
<link rel="icon" href="data:,">
<style>${style}</style>`;

const timeOf = (ms) => `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;

function deviceCard({ handle, data, startedAt, expiresAt, isCurrent }) {
  return `<form class="card" method="post" action="/devices/${handle}">
    <b>${escaped(data.device ?? "Unknown browser")}</b>
    <p class="row">
      <span class="quiet">Logged in ${timeOf(startedAt)}. If unused, it ends ${timeOf(expiresAt)}.</span>
      ${isCurrent ? "<b>This browser</b>" : "<button>Log out</button>"}
    </p>
  </form>`;
}

export function renderDevices({ logins, complete }) {
  return `${head}
<header class="row"><h1>My devices</h1> <a href="/">Back to the shop</a></header>
${complete ? "" : `<p class="card" role="status">A server is away, so devices may be missing.</p>`}
${logins.map(deviceCard).join("")}
</html>`;
}

export function renderPage(view) {
  const { server, statusUrl, cart } = view;
  const notice = notices.get(view.notice);
  return `${head}
<header class="row">
  <h1>The sessioncast shop</h1>
  ${statusUrl ? `<a href="${escaped(statusUrl)}" target="_blank">Cluster status</a>` : ""}
</header>
<section class="card answer">
  <span id="server">${badge(server)}</span>
  <div>
    <h2>Server ${escaped(server)} answered this request</h2>
    <p class="quiet">Log in and fill your cart. Then kill a server in the terminal, and reload: both are still there.</p>
  </div>
  <a class="button" href="/">Reload</a>
</section>
${notice ? `<p class="card" role="status">${notice}</p>` : ""}
<main>
  <section class="products">${Object.entries(products).map(productCard).join("")}</section>
  <aside>
    <section class="card" id="account">${account(view)}</section>
    <section class="card" id="cart"><h2>Cart</h2>${cartList(cart)}</section>
  </aside>
</main>
</html>`;
}
