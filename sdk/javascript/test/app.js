// The one application of all tests. The argument --case selects what it does.

import { application } from "../index.js";
import { describe as apis } from "./apis.js";
import { describe as vector } from "./application.js";
import { describe as mistakes } from "./mistakes.js";
import { describe as operators } from "./operators.js";
import { describe as platform } from "./platform.js";
import { describe as programs } from "./programs.js";

const CASES = { vector, operators, programs, mistakes, platform, apis };

export const functions = application((env, args) => CASES[args.get("case", "vector")](env, args));
