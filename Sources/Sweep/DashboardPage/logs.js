// The log of a trial, in a dialog that opens with a click on the trial's name, and is updated while it is open.
"use strict";

let logTrial = null;

const loadLog = async () => {
  const trial = logTrial, element = byID("log-text");
  let text;
  try {
    text = (await (await fetch(withToken(`/api/logs/${trial}`))).text()).trimEnd();
  } catch {
    text = `The study is not reachable. To read the log, run: heatsweep logs ${dashboard.study.directory} ${trial}`;
  }
  // Another log may have been opened in the meantime.
  if (trial !== logTrial) return;
  const isAtEnd = element.scrollTop + element.clientHeight >= element.scrollHeight - 4;
  setText(element, text);
  if (isAtEnd) element.scrollTop = element.scrollHeight;
};

const openLog = (trial) => {
  logTrial = trial;
  setText(byID("log-title"), `Log of ${trial}`);
  setText(byID("log-text"), "");
  byID("log").showModal();
  loadLog();
};

byID("log-close").addEventListener("click", () => byID("log").close());
setInterval(() => { if (byID("log").open && isConnected) loadLog(); }, 2000);
