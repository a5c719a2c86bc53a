// The access token. The browser keeps it in the storage of the page's origin, which includes the port. A cookie would go to all ports of the host.
"use strict";

const linkToken = new URLSearchParams(location.search).get("token");
const withToken = (path) => `${path}${path.includes("?") ? "&" : "?"}token=${linkToken}`;

// Stores the token that the server has accepted. In the address bar it could be seen or copied by accident.
const storeToken = () => {
  if (linkToken === null) return;
  try {
    localStorage.setItem("heatsweep-token", linkToken);
    history.replaceState(null, "", location.pathname + location.hash);
  } catch {
    // Without storage, reloading the page needs the token in its address.
  }
};

// Opens a bookmark, or a page that is reloaded.
const retryWithStoredToken = () => {
  const stored = localStorage.getItem("heatsweep-token");
  if (linkToken === null && stored) location.replace(`${location.pathname}?token=${stored}${location.hash}`);
};
