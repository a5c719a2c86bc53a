"use strict";

/** Images with the outlines of their masks; see `MaskEditor`. */
const data = JSON.parse(document.getElementById("data").textContent);
const next = document.getElementById("next");
let clickCount = data.clickCount ?? 0;

/** Sends a change to the program, and shows what is wrong. Returns the response, or `null` if the change was not accepted. */
async function send(change) {
  try {
    const response = await fetch(withToken(`api/change?${change}`), { method: "POST" });
    const text = (await response.text()).trim();
    if (response.ok) return text;
    next.textContent = text;
  } catch {
    next.textContent = "heatsweep is not running any more. Run the same command again, and reload this page.";
  }
  return null;
}

function makeShape(name, attributes) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  return element;
}

function showCount() {
  next.textContent = clickCount === 1 ? "1 click." : `${clickCount} clicks.`;
}

/** Draws the outline of a mask, and tints its inside, without which a mask looks like its opposite. */
function draw(mask, outline) {
  mask.outline.setAttribute("d", outline);
  // A pixel is inside if an odd number of vertical edges is to its left.
  const edges = outline.match(/M\d+ \d+v\d+/g) ?? [];
  mask.inside.setAttribute("d", edges.map((edge) => `${edge}H${data.width}v-${edge.split("v")[1]}z`).join(""));
}

async function correct(change, difference) {
  document.body.setAttribute("aria-busy", "true");
  const response = await send(change);
  document.body.removeAttribute("aria-busy");
  if (response === null) return;
  JSON.parse(response).forEach((outline, index) => draw(masks[index], outline));
  clickCount = Math.max(0, clickCount + difference);
  showCount();
}

const masks = data.samples.map((sample, index) => {
  const shape = makeShape("svg", { viewBox: `0 0 ${data.width} ${data.height}`, role: "img" });
  const title = makeShape("title", {});
  title.textContent = sample.label;
  const mask = { inside: makeShape("path", { class: "inside" }), outline: makeShape("path", { class: "outline" }) };
  draw(mask, sample.outline);
  const image = makeShape("image", { href: sample.imageDataURI, width: data.width, height: data.height });
  shape.append(title, image, mask.inside, mask.outline);
  if (data.isServed) {
    shape.addEventListener("click", (event) => {
      const area = shape.getBoundingClientRect();
      const row = (event.clientY - area.top) / area.height;
      const column = (event.clientX - area.left) / area.width;
      const mark = makeShape("circle", { cx: column * data.width, cy: row * data.height, r: data.width / 60 });
      shape.append(mark);
      correct(`sample=${index}&row=${row.toFixed(4)}&column=${column.toFixed(4)}`, 1);
    });
  }
  const figure = document.createElement("figure");
  const caption = document.createElement("figcaption");
  const label = Object.assign(document.createElement("span"), { textContent: sample.label, title: sample.label });
  caption.append(label);
  figure.append(shape, caption);
  document.querySelector("main").append(figure);
  return mask;
});

document.getElementById("study").textContent = data.study ?? "";
document.getElementById("purpose").textContent = (data.marksObjects
  ? "The pink masks should cover what the classes are about, such as an organ, a lesion or an animal. "
  : "The pink masks should cover what models must ignore, such as a ruler. ")
  + (data.isServed
    ? "Click wherever a mask is wrong: outside it to add a part, and inside it to remove one. All masks learn from each click. "
      + "In scans, they often start in the wrong place: about 30 clicks of both kinds, in different images, find an organ."
    : "To correct them with a few clicks, run:");
document.getElementById("command").hidden = data.isServed;
document.querySelector("#command code").textContent = `${data.command} --web 8080`;
if (data.isServed) {
  storeToken();
  showCount();
  document.getElementById("buttons").hidden = false;
  document.getElementById("undo").addEventListener("click", () => {
    [...document.querySelectorAll("circle")].pop()?.remove();
    correct("undo=1", -1);
  });
  document.getElementById("more").addEventListener("click", async () => {
    if (await send("more=1") !== null) location.reload();
  });
  const finish = document.getElementById("finish");
  finish.addEventListener("click", async () => {
    const response = await send("finish=1");
    if (response === null) return;
    next.textContent = response;
    finish.disabled = true;
  });
}
