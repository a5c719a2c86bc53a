// Receives the server's events, draws them, and reconnects if the connection is lost.
"use strict";

// The latest state; see `DashboardState` in Swift.
let dashboard = { trials: [], leaderboards: [], heatmaps: [] };
let shownStudy = "", isDrawingScheduled = false;
let isConnected = false, source = null, lastEvent = performance.now(), lostSince = null, reconnectDelay = 500;

// Draws the latest state before the browser's next frame. A tab in the background has no frames, so it is drawn once it is visible.
const scheduleDrawing = () => {
  if (isDrawingScheduled) return;
  isDrawingScheduled = true;
  requestAnimationFrame(() => {
    isDrawingScheduled = false;
    const study = JSON.stringify(dashboard.study);
    if (study !== shownStudy) drawStudy();
    shownStudy = study;
    drawConclusion();
    drawVerdict();
    if (dashboard.status) { drawProgress(); drawWorkers(); }
    drawTrials();
    drawResults();
    drawHeatmaps();
  });
};

const connect = () => {
  source?.close();
  lastEvent = performance.now();
  source = new EventSource(withToken("/api/events"));
  source.addEventListener("open", () => {
    [isConnected, lostSince, reconnectDelay] = [true, null, 500];
    setHidden(byID("connection"), true);
    drawRunState();
  });
  source.addEventListener("message", (event) => {
    lastEvent = performance.now();
    dashboard = JSON.parse(event.data);
    scheduleDrawing();
  });
  source.addEventListener("error", reconnect);
};
const reconnect = () => {
  source.close();
  isConnected = false;
  lostSince = lostSince ?? Date.now();
  drawRunState();
  explainLostConnection();
  setTimeout(connect, reconnectDelay);
  reconnectDelay = Math.min(5000, reconnectDelay * 1.5);
};
const explainLostConnection = async () => {
  const serveAgain = `For its link to work again, run: heatsweep status ${dashboard.study?.directory ?? "DIRECTORY"} --web`;
  let text = dashboard.status && dashboard.run_state !== "running"
    ? `The study has ended (${dashboard.run_state}). This page stays usable until you close it. ${serveAgain}`
    : `Connection lost at ${new Date(lostSince).toLocaleTimeString()}. Data may be out of date; reconnecting… ${serveAgain}`;
  try {
    const { status, body } = await fetch(withToken("/api/state"));
    body?.cancel();
    if (status === 401) text = "Open the full address that `heatsweep status` prints: it contains this page's token.";
    if (status === 503) text = "Too many connections: close another page of this study.";
  } catch { }
  if (isConnected) return;
  setText(byID("connection"), text);
  setHidden(byID("connection"), false);
};
// Treats a connection without events as lost, since browsers do not always report an error. A running study sends an event every second or two.
setInterval(() => {
  if (isConnected && dashboard.status && dashboard.run_state === "running" && performance.now() - lastEvent > 30000) reconnect();
}, 5000);

storeToken();
connect();
