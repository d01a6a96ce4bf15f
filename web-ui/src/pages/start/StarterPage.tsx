/**
 * Edits a starter, and deploys it under a new name.
 *
 * Invariant: a starter touches no deployment or stream that the tenant already has, unless the user names it in the code.
 */
import { TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { getJson } from "../../api/client";
import { deploy, type NewVersion } from "../../api/deployments";
import { useDraft, useDraftWriter } from "../../api/drafts";
import { configureStream } from "../../api/streams";
import type { DeploymentList, StreamList } from "../../api/types";
import { Link } from "../../router";
import { Notice, Shown } from "../../ui/states";
import { usePageTitle } from "../../ui/usePageTitle";
import { eventDraftName } from "../deployments/activity/event";
import { NO_SETTINGS } from "../deployments/settings";
import { editedText, type Edits, NO_EDITS, uploadOf } from "../deployments/workbench/edits";
import { Workbench } from "../deployments/workbench/Workbench";
import { SETUPS } from "./setups";
import { type Language, LANGUAGES, type Topic, TOPICS } from "./topics";

const CODE = import.meta.glob<string>("./code/*", { query: "?raw", import: "default", eager: true });

const NAME = /^[a-z0-9_-]{1,63}$/;
const NAME_RULE = "A name has up to 63 lower-case letters, digits, - and _.";
const NAME_TAKEN = "This name is in use.";

/** `file` is a starter's file name, such as `totals.py`. */
export default function StarterPage({ file }: { file: string }): ReactElement {
  const [id, extension] = file.split(".");
  const topic = TOPICS.find((offered) => offered.id === id);
  const language = topic?.languages.find((offered) => offered === extension);
  usePageTitle(topic?.title ?? "Starter");

  // The names must not change while the user types.
  const used = useQuery({ queryKey: ["used-names"], queryFn: usedNames, gcTime: 0, staleTime: Infinity });

  if (topic === undefined || language === undefined) {
    return <><h1 className="visually-hidden">No such starter</h1><Notice title="There is no such starter"><Link to={["deployments"]}>See all starters</Link></Notice></>;
  }
  return <Shown of={used} what="The starter">{(names) => <Starter topic={topic} language={language} used={names} />}</Shown>;
}

interface UsedNames {
  deployments: string[];
  streams: string[];
}

/** A name whose first version has failed is free, so that the user can try again. */
async function deployedNames(): Promise<string[]> {
  const { deployments } = await getJson<DeploymentList>("/deployments");
  const isUsed = ({ owner, version, status }: DeploymentList["deployments"][number]) => owner == null && (version != null || status !== "failed");
  return deployments.filter(isUsed).map(({ name }) => name);
}

async function usedNames(): Promise<UsedNames> {
  const [deployments, { streams }] = await Promise.all([deployedNames(), getJson<StreamList>("/streams")]);
  return { deployments, streams: streams.map(({ name }) => name) };
}

/** Returns a name that is free for a deployment, and with `-in` and `-out` for its streams. */
function freeName(topic: string, { deployments, streams }: UsedNames): string {
  const isFree = (name: string) => !deployments.includes(name) && !streams.includes(`${name}-in`) && !streams.includes(`${name}-out`);
  let name = topic;
  for (let number = 2; !isFree(name); number += 1) name = `${topic}-${number}`;
  return name;
}

interface StarterDraft extends Edits {
  name: string;
  /** What the names of its streams start with. */
  prefix: string;
}

function Starter({ topic, language, used }: { topic: Topic; language: Language; used: UsedNames }): ReactElement {
  const draft = useDraft<StarterDraft>(`starter/${topic.id}.${language}`);
  const leaveDraft = useDraftWriter();
  const { event, sample, env = {}, stream, note } = SETUPS[topic.id];

  const prefix = draft.value?.prefix ?? freeName(topic.id, used);
  const name = draft.value?.name ?? prefix;
  const input = `${prefix}-in`;
  const template = CODE[`./code/${topic.id}.${language}`] ?? "";
  const file = { path: `app.${language}`, text: template.replaceAll("starter-in", input).replaceAll("starter-out", `${prefix}-out`) };

  let nameError = NAME.test(name) ? null : NAME_RULE;
  if (used.deployments.includes(name)) nameError = NAME_TAKEN;

  const send = async (version: NewVersion) => {
    // The same request would upgrade a deployment that somebody has created since this page opened.
    if ((await deployedNames()).includes(name)) throw new Error(`A deployment named ${name} exists now. Choose another name.`);

    const change = await deploy({ name }, version);
    if (stream !== undefined) await configureStream(input, stream);
    leaveDraft(eventDraftName(input), event);
    return change;
  };

  const heading = (
    <>
      <h1>{topic.title} in {LANGUAGES[language]}</h1>
      <TextInput className="startername" label="Name" spellCheck={false} value={name} error={nameError}
        onChange={({ currentTarget }) => draft.set({ ...(draft.value ?? NO_EDITS), prefix, name: currentTarget.value.trim() })} />
    </>
  );

  return (
    <Workbench heading={heading} target={{ name: NAME.test(name) ? name : prefix }} files={[file]} base={{ ...NO_SETTINGS, env }}
      suggestion={{ records: sample.join("\n"), description: "", sources: [] }}
      draft={{ ...draft, set: (edits) => draft.set(edits && { ...edits, prefix, name }) }}
      whyNoPreview="A preview compares the code with a running version. Deploy it first." whyNoDeploy={nameError}
      codeOf={(edits) => ({ code: [uploadOf({ ...file, text: editedText(edits, file) })], cleanup: false })} send={send}>
      {used.streams.includes(input) && (
        <p className="banner tone-warn wrap-anywhere" role="status">
          The stream {input} has been created since you began this draft. If another job uses it, rename both streams in the code.
        </p>
      )}
      {note !== undefined && <p className="banner tone-info wrap-anywhere">{note}</p>}
    </Workbench>
  );
}
