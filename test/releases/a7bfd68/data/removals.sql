SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE public.marks (
    key text NOT NULL,
    value bytea NOT NULL
);
CREATE TABLE public.messages (
    "timestamp" bigint NOT NULL,
    hash bytea NOT NULL,
    received_time double precision NOT NULL,
    digest bytea NOT NULL,
    pubsub_topic text NOT NULL,
    content_topic text NOT NULL,
    message bytea NOT NULL
);
INSERT INTO public.marks VALUES ('schema-version', '\x31');
INSERT INTO public.marks VALUES ('probe', '\x00');
INSERT INTO public.marks VALUES ('removed/8f58f06544b8ba366001b9888b17a04810a2b395f860fa6ab0e4f4ffbc925543', '\x98f7e42b44744640');
INSERT INTO public.marks VALUES ('removed/9775eb522de6cd37173a4e13d83148a6e6b46d89793df700672f5b6e82c2516d', '\x98f7e42bbba9da40');
INSERT INTO public.marks VALUES ('removed/5e90fea92b462d3c16fa45c4a55250491358fc8f075aafb0b7b30513e9686906', '\x98f7e42bf744a440');
INSERT INTO public.marks VALUES ('removals', '\x98f7e42bf744a44033');
INSERT INTO public.marks VALUES ('node/16Uiu2HAmLZvufHC663nhMkCqkobdwuz4exkddQEcF86rWtPPAZDN', '\x7b227065657273223a205b5d2c2022736861726473223a205b302c20312c20322c20332c20342c20352c20362c20375d2c20226d656d62657273223a205b5d2c20227365656e41744d73223a20313739393135373435373031342c2022636c75737465724964223a2036362c2022697352756e6e696e67223a2066616c73657d');
INSERT INTO public.messages VALUES (1799157449641000000, '\x3a752ccdc99ed1c97592e447b22f7be9a982cb06e6ef84e9641f7721925d590a', 1799157504, '\xeb285bab4c63ca965d850d9f20c731872831ea7cac3be97d998fad8473c00225', '/waku/2/rs/66/7', '/release/1/removals/plain', '\x0a013012192f72656c656173652f312f72656d6f76616c732f706c61696e5080f1cb8de18af2f731');
INSERT INTO public.messages VALUES (1799157451641000000, '\xff11b47ae768836555eefce9c4ade574fe0dad54b95277b55be447a9030b8667', 1799157504, '\x61caef77d0784973151e0b6eabbe6e0063aa8181c6564c657cb95e3f62873871', '/waku/2/rs/66/7', '/release/1/removals/plain', '\x0a013212192f72656c656173652f312f72656d6f76616c732f706c61696e5080c1f880f08af2f731');
INSERT INTO public.messages VALUES (1799157454641000000, '\x85c302f1143af9de397b05288b0592cb412d51f3d7054a5ddb417c82e582ec76', 1799157504, '\x4fbf9316c2d237d1270dfe14431b6d1d9ad242d8862577e64783f3c9160ce167', '/waku/2/rs/66/7', '/release/1/removals/plain', '\x0a013512192f72656c656173652f312f72656d6f76616c732f706c61696e5080b9fbad868bf2f731');
INSERT INTO public.messages VALUES (1799157455641000000, '\xc28399d3155662c319cebe4aa236d044dae1c0d224517500a25dad5b2035f2cc', 1799157504, '\x1a7f9de4f6e2cf473644dc30d5716305b2dad86a79232877b221fa15dabc5b61', '/waku/2/rs/66/7', '/release/1/removals/plain', '\x0a013612192f72656c656173652f312f72656d6f76616c732f706c61696e5080e1d1e78d8bf2f731');
ALTER TABLE ONLY public.marks
    ADD CONSTRAINT marks_pkey PRIMARY KEY (key);
ALTER TABLE ONLY public.messages
    ADD CONSTRAINT messages_pkey PRIMARY KEY ("timestamp", hash);
CREATE INDEX by_content_topic ON public.messages USING btree (content_topic, "timestamp", hash);
CREATE INDEX by_content_topic_received ON public.messages USING btree (content_topic, received_time, digest, hash);
CREATE INDEX by_hash ON public.messages USING btree (hash);
CREATE INDEX by_pubsub_topic ON public.messages USING btree (pubsub_topic, "timestamp", hash);
CREATE INDEX by_received_digest ON public.messages USING btree (received_time, digest, hash);
CREATE INDEX by_timestamp_digest ON public.messages USING btree ("timestamp", digest, hash);
