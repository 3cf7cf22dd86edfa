// Applies the chosen theme before the first paint. A module would run too late for that.

document.documentElement.dataset.theme = localStorage.getItem("cairn-theme") ?? "system";
