"use strict";

/** Images with the outlines of their masks; see `MaskEditor`. */
const data = JSON.parse(document.getElementById("data").textContent);
const next = document.getElementById("next");
let clickCount = data.clickCount ?? 0;

/** Sends a change to the program, and shows what is wrong. Returns the response, or `null` if the change was not accepted. */
async function send(change) {
  try {
    const response = await fetch(`api/change?${change}`, { method: "POST" });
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

async function correct(change, difference) {
  document.body.setAttribute("aria-busy", "true");
  const response = await send(change);
  document.body.removeAttribute("aria-busy");
  if (response === null) return;
  JSON.parse(response).forEach((outline, index) => outlines[index].setAttribute("d", outline));
  clickCount = Math.max(0, clickCount + difference);
  showCount();
}

const outlines = data.samples.map((sample, index) => {
  const shape = makeShape("svg", { viewBox: `0 0 ${data.width} ${data.height}`, role: "img" });
  const title = makeShape("title", {});
  title.textContent = sample.label;
  const outline = makeShape("path", { d: sample.outline });
  shape.append(title, makeShape("image", { href: sample.imageDataURI, width: data.width, height: data.height }), outline);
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
  return outline;
});

document.getElementById("study").textContent = data.study ?? "";
document.getElementById("purpose").textContent = (data.marksObjects
  ? "The outlines should surround what the classes are about. "
  : "The outlines should surround what models must ignore, such as a ruler. ")
  + (data.isServed
    ? "Click wherever a mask is wrong: on a part that is missing, or on a part that does not belong to it. Each click improves the masks of all images."
    : "To correct them with a few clicks, run:");
document.getElementById("command").hidden = data.isServed;
document.querySelector("#command code").textContent = `${data.command} --web 8080`;
if (data.isServed) {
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
